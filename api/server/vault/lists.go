package vault

import (
	"iter"
	"net/http"
	"strconv"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/engine/usecase"
)

// The responses in this file grow with the stored records, so they are streamed under the list quotas.

// pace applies the list quotas before the next item.
func (r *Request) pace() (err error) {
	r.Out, err = r.Quotas.Pace(r.Out)
	return err
}

// writeEach calls write for at most limit items, or for all if limit is 0, and separates them with commas.
func writeEach[K, V any](r *Request, items iter.Seq2[K, V], limit int, write func(K, V) error) (n int, err error) {
	if err := r.pace(); err != nil {
		return 0, err
	}
	for key, value := range items {
		if n++; n > 1 {
			r.write(",")
		}
		if err := write(key, value); err != nil || n == limit {
			return n, err
		}
		if err := r.pace(); err != nil {
			return n, err
		}
	}
	return n, nil
}

// respondNames responds to a list request with the list's cursors, which are the names of its items. Vault clients
// expect status 404 for an empty list.
func respondNames[T any](r *Request, list usecase.List[T], limit int) error {
	r.beginData(0)
	r.write(`"keys":[`)
	n, err := writeEach(r, list, limit, func(name string, _ T) error {
		r.Out = codec.AppendQuoted(r.Out, name)
		return nil
	})
	switch {
	case err != nil:
		return err
	case n == 0:
		r.Status, r.Out = http.StatusNotFound, append(r.Out[:0], noErrors...)
	default:
		r.write("]")
		r.endData(nil)
	}
	return nil
}

// respondVersions is like Data, but adds a member that maps version numbers to their descriptions. The JSON object for
// fields must not be empty.
func (r *Request) respondVersions(fields any, member string, versions iter.Seq2[uint32, any]) error {
	r.beginEnvelope(0)
	if err := r.appendJSON(fields); err != nil {
		return err
	}
	r.Out = r.Out[:len(r.Out)-len("}")]
	r.Out = append(r.beginMember(member, 0), '{')
	_, err := writeEach(r, versions, 0, func(number uint32, description any) error {
		r.Out = append(strconv.AppendUint(append(r.Out, '"'), uint64(number), 10), `":`...)
		return r.appendJSON(description)
	})
	if err == nil {
		r.write("}")
		r.endData(nil)
	}
	return err
}
