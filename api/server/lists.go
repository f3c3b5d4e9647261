package server

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

// maxPageSize is the maximum value of the "limit" query parameter.
const maxPageSize = 1000

// listChunkBytes is the approximate number of bytes of a list response that are buffered before they are sent. A longer
// list is streamed in chunks of this size; a shorter one is sent in a single write.
const listChunkBytes = 64 << 10

// page holds the query parameters of a list request.
type page struct {
	usecase.Range
	limit   int // 0 means no limit
	context string
	query   url.Values
}

// parsePage parses the query parameters of every list, plus those in extraParams, such as "prefix".
func (x *exchange) parsePage(extraParams ...string) (page, error) {
	var p page
	if x.r.URL.RawQuery == "" {
		return p, nil
	}
	takes := append([]string{"limit", "after", "total", "contains", "sort"}, extraParams...)
	values, err := url.ParseQuery(x.r.URL.RawQuery)
	good := err == nil
	for name, given := range values {
		good = good && len(given) == 1 && slices.Contains(takes, name) && (name != "context" || given[0] != "")
	}
	if !good {
		return p, invalidQuery(strings.Join(takes, ", ") + " as parameters, each at most once")
	}
	p.query = values
	p.After, p.Prefix, p.context = values.Get("after"), values.Get("prefix"), values.Get("context")
	if text, ok := values["limit"]; ok {
		if p.limit, err = strconv.Atoi(text[0]); err != nil || p.limit < 1 || p.limit > maxPageSize {
			return p, codec.InvalidField("limit", "must be between 1 and "+strconv.Itoa(maxPageSize))
		}
	}
	return p, nil
}

// respondList responds with the part of a list that the query selects. name is the JSON member that holds the items.
func respondList[T, W any](
	x *exchange, name string, use func(context.Context, *usecase.Call, usecase.Range) (usecase.List[T], error),
	convert func(T) W,
	extraParams ...string,
) error {
	p, err := x.parsePage(slices.Concat(extraParams, slices.Sorted(maps.Keys(fieldsOf[T]().filters)))...)
	if err != nil {
		return err
	}
	return respondPage(x, &p, name, use, convert)
}

// respondPage responds with one page of a list, encoding it item by item. The response's "next" field holds the cursor
// for the following page.
func respondPage[T, W any](
	x *exchange, p *page, name string, use func(context.Context, *usecase.Call, usecase.Range) (usecase.List[T], error),
	convert func(T) W,
) error {
	scan, err := parseScan[T](p)
	if err != nil {
		return err
	}
	if scan != nil {
		p.After = "" // a scan also counts the items before its cursor
	} else if p.limit == 0 && x.call.Subject != nil {
		if err := x.listPacer().MarkLong(x.r.Context()); err != nil {
			return err
		}
	}
	list, err := use(x.r.Context(), &x.call, p.Range)
	if err != nil {
		return err
	}
	x.out = append(codec.Grow(x.out, 0), `{"`+name+`":[`...)
	if err := x.paceList(false); err != nil {
		return err
	}
	last, next, n := "", "", 0
	var position *wire.PagePosition
	if scan != nil {
		found, err := scan.run(list, func() error { return x.paceList(false) })
		if err != nil {
			return err
		}
		list, next, position = found.all, found.next, &found.position
	}
	for cursor, item := range list {
		if n > 0 && n == p.limit {
			next = last
			break
		}
		if n > 0 {
			x.out = append(x.out, ',')
		}
		if err := x.appendJSON(convert(item)); err != nil {
			return err
		}
		if err := x.paceList(false); err != nil {
			return err
		}
		last = cursor
		n++
	}
	return x.closeList(next, position)
}

// closeList appends what follows the last item of a list response.
func (x *exchange) closeList(next string, position *wire.PagePosition) error {
	x.out = append(x.out, ']')
	if position != nil {
		x.out = append(x.out, `,"page":`...)
		if err := x.appendJSON(position); err != nil {
			return err
		}
	}
	if next != "" {
		x.out = append(x.out, `,"next":`...)
		if err := x.appendJSON(next); err != nil {
			return err
		}
	}
	x.out = append(x.out, '}')
	return nil
}

// loading adapts a conversion to the items of a lazy list.
func loading[R, T, W any](convert func(T) W) func(usecase.Lazy[R, T]) W {
	return func(item usecase.Lazy[R, T]) W { return convert(item.Load()) }
}

// respondLarge is respondAs for a record that may have thousands of versions. It is converted in a turn of the list queue.
func respondLarge[T, W any](x *exchange, convert func(T) W) func(T, error) error {
	return func(result T, err error) error {
		if err == nil {
			err = x.paceList(false)
		}
		return respondAs(x, convert)(result, err)
	}
}

func (x *exchange) listPacer() *usecase.ListPacer {
	if x.pacer == nil {
		x.pacer = x.server.config.Engine.Admission.NewListPacer(&x.call)
	}
	return x.pacer
}

// paceList applies the list and memory quotas before each item of a list, and sends x.out once it holds a chunk. If
// exclusive is set, a list that needs several chunks must be the caller's only long one.
func (x *exchange) paceList(exclusive bool) error {
	pacer := x.listPacer()
	if len(x.out) > baseBodyBytes {
		if err := x.reserveResult(listChunkBytes); err != nil {
			return err
		}
	}
	if len(x.out) >= listChunkBytes {
		if exclusive {
			if err := x.withhold(pacer.MarkLong(x.r.Context())); err != nil {
				return err
			}
		}
		if err := x.flushList(); err != nil {
			return err
		}
	}
	return x.withhold(pacer.Step(x.r.Context()))
}

// endList releases the list quotas that the request holds.
func (x *exchange) endList() {
	if x.pacer != nil {
		x.pacer.End()
		x.pacer = nil
	}
}

// flushList sends the buffered part of a long list.
func (x *exchange) flushList() error {
	x.pacer.Pause()
	if !x.listStarted {
		x.listStarted = true
		x.r = x.r.WithContext(context.WithoutCancel(x.r.Context())) // the route's timeout does not cover a slow client
		own := make([]string, 2)
		h := x.w.Header()
		x.setCommonHeaders(h, own[0:1:1])
		if x.call.Receipt.Sequence != 0 {
			own[1] = x.call.Receipt.String()
			h[receiptHeader] = own[1:2:2]
		}
		x.w.WriteHeader(x.status)
	}
	x.setBusy(false)
	x.awaitClient(true)
	n, err := x.w.Write(x.out)
	x.reservation.Transferred(n)
	if err != nil {
		x.out = nil // net/http may still be reading the buffer
		return fault.Wrap(fault.Malformed, "api.list", "the response was interrupted", err)
	}
	x.reservation.Working()
	x.setBusy(true)
	x.out = x.out[:0]
	return nil
}
