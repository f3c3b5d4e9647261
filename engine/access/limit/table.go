package limit

import (
	"container/heap"
	"hash/maphash"
	"math"
	"math/bits"
	"sync"
	"time"
)

const (
	maxShards    = 256
	minShardSize = 128 // applies if there is more than one shard
)

// record is the state that a limiter keeps for one key, such as a token bucket. Its zero value is the state of a key
// that has never been seen.
type record[V any] interface {
	*V
	// due returns the time at which the record can be evicted, assuming that it is not used again. By then it is
	// equivalent to a zero record. The result is no earlier than t.
	due(t int64) int64
	// inherit initializes a zero record with the state that the given record has at time t.
	inherit(from *V, t int64)
}

// table is a sharded map of records with a fixed capacity. It is safe for concurrent use.
type table[K comparable, V any, P record[V]] struct {
	seed   maphash.Seed
	shards []shard[K, V, P]
}

// shard is one partition of a table. Callers must hold mu.
type shard[K comparable, V any, P record[V]] struct {
	mu       sync.Mutex
	clock    clock
	capacity int
	entries  map[K]*entry[K, V]
	queue    queue[K, V] // min-heap by due time
	// overflow is the record shared by all keys that get no entry because the shard is full. It is reset once its usage
	// has fully expired.
	overflow    V
	overflowing bool
	_           [64]byte // padding against false sharing between shards
}

// entry is a map key with its limiter state. due is a lower bound on the time at which the entry can be evicted. due is
// recomputed only when evict finds the entry at the head of the queue, so ordinary updates do not reorder the queue.
type entry[K comparable, V any] struct {
	key   K
	due   int64
	index int
	value V
}

// newTable returns a table with capacity for maxKeys keys. If maxKeys is less than 1, it is treated as 1.
func newTable[K comparable, V any, P record[V]](maxKeys int) table[K, V, P] {
	maxKeys = max(maxKeys, 1)
	n := 1 << (bits.Len(uint(min(max(maxKeys/minShardSize, 1), maxShards))) - 1) // a power of two
	t := table[K, V, P]{seed: maphash.MakeSeed(), shards: make([]shard[K, V, P], n)}
	for i := range t.shards {
		t.shards[i].capacity = maxKeys / n
		t.shards[i].entries = make(map[K]*entry[K, V])
	}
	return t
}

// lock locks and returns the shard for a key.
func (t *table[K, V, P]) lock(key K) *shard[K, V, P] {
	s := &t.shards[0]
	if n := uint64(len(t.shards)); n > 1 {
		s = &t.shards[maphash.Comparable(t.seed, key)&(n-1)]
	}
	s.mu.Lock()
	return s
}

// findOrInsert returns the record for key, creating it if necessary. If the shard is full and no entry can be evicted,
// it returns the shared overflow record.
func (s *shard[K, V, P]) findOrInsert(key K, t int64) *V {
	if e, ok := s.entries[key]; ok {
		return &e.value
	}
	if len(s.entries) >= s.capacity && !s.evict(t) {
		s.overflowing = true
		return &s.overflow
	}
	e := &entry[K, V]{key: key, due: t}
	if s.overflowing {
		if P(&s.overflow).due(t) <= t {
			s.overflowing, s.overflow = false, *new(V)
		} else {
			P(&e.value).inherit(&s.overflow, t)
		}
	}
	s.entries[key] = e
	heap.Push(&s.queue, e)
	return &e.value
}

// evict removes one entry whose usage has fully expired, so that removing it resets no limit. It returns false if there
// is no such entry.
func (s *shard[K, V, P]) evict(t int64) bool {
	for {
		first := s.queue[0]
		if first.due > t {
			return false
		}
		if first.due = P(&first.value).due(t); first.due <= t {
			heap.Pop(&s.queue)
			delete(s.entries, first.key)
			return true
		}
		heap.Fix(&s.queue, 0)
	}
}

// reschedule restores the order of the eviction queue after an entry has become evictable earlier than before.
func (s *shard[K, V, P]) reschedule(e *entry[K, V], t int64) {
	e.due = P(&e.value).due(t)
	heap.Fix(&s.queue, e.index)
}

// queue implements heap.Interface.
type queue[K comparable, V any] []*entry[K, V]

func (q queue[K, V]) Len() int           { return len(q) }
func (q queue[K, V]) Less(i, j int) bool { return q[i].due < q[j].due }

func (q queue[K, V]) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

func (q *queue[K, V]) Push(x any) {
	e := x.(*entry[K, V])
	e.index = len(*q)
	*q = append(*q, e)
}

func (q *queue[K, V]) Pop() any {
	last := len(*q) - 1
	e := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return e
}

// saturatingAdd returns a + b for non-negative operands, capped at math.MaxInt64.
func saturatingAdd(a, b int64) int64 {
	if a > math.MaxInt64-b {
		return math.MaxInt64
	}
	return a + b
}

// adjustWait extends a delay by the amount that the caller's timestamp lags behind the shard clock.
func adjustWait(wait, behind time.Duration) time.Duration {
	return time.Duration(saturatingAdd(int64(wait), int64(behind)))
}
