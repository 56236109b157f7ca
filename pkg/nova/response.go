package nova

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// mostOfAnswer is how much of an answer is read, in bytes after decompression. It keeps a broken server from
// filling this process's memory. A page of 1000 instances with 32 kB each fits in. The tests have less.
var mostOfAnswer = 32 << 20

const (
	// maxLoginResponse limits Keystone's response to a login, in bytes. Its catalogue takes about 250 bytes for each
	// endpoint.
	maxLoginResponse = 4 << 20
	// maxErrorResponse limits the body of an error, of which only a message is used. Hundreds of requests may fail
	// at the same time.
	maxErrorResponse = 256 << 10
	// maxResponseHeader limits the header of a response. Keystone's has the token, of a few kilobytes at most.
	maxResponseHeader = 256 << 10
)

const (
	// pageSize is how many rows of a list one request asks for. It is Nova's default max_limit. Nova sends fewer if an
	// operator has lowered max_limit.
	pageSize = "1000"
	// mostRestarts is how often listUntil begins a list again because an instance was deleted between two pages.
	mostRestarts = 3
)

// row is a row of a list, or the only thing in an answer.
type row interface {
	// id tells the row from all others of its list. It is empty if the row lacks a field that each row of its kind has.
	id() string
}

var (
	errLacking = errors.New("what was asked for is not in it")
	errNoList  = errors.New("there is something else in the place of a list")
)

// get asks for one thing, which the answer has under name. An answer without it is an error.
func get[T any](ctx context.Context, c *Client, r request, name string) (one T, err error) {
	answer, err := c.ask(ctx, r)
	if err != nil {
		return one, err
	}
	return decode[T](c, r.op, answer, name)
}

// list asks for all pages of a list, which the answers have under name.
func list[T row](ctx context.Context, c *Client, r request, name string) ([]T, error) {
	return listUntil(ctx, c, r, name, func([]T) bool { return false })
}

// listUntil asks for the pages of a list up to the first for which enough is true.
func listUntil[T row](
	ctx context.Context, c *Client, r request, name string, enough func(page []T) bool,
) (all []T, err error) {
	address := r.path + "?" + r.query.Encode()
	r.query = maps.Clone(r.query)
	known := map[string]bool{}
	for restarts := 0; ; {
		if size, smaller := c.pageSizes.Load(address); smaller {
			r.query.Set("limit", size.(string))
		}
		answer, err := c.fields(ctx, r)
		if size, _ := strconv.Atoi(r.query.Get("limit")); size > 1 && isTooLong(err) {
			// Ask for shorter pages. Users can write up to 0.8 MB to one instance, for example 128 items of metadata.
			c.pageSizes.Store(address, strconv.Itoa(size/10))
			continue
		}
		if details(err).Code == http.StatusBadRequest && r.query.Has("marker") && restarts < mostRestarts {
			// Nova finds a page by the last instance of the previous page, and that instance was deleted. Begin again.
			restarts++
			all, known = nil, map[string]bool{}
			r.query.Del("marker")
			continue
		}
		if err != nil {
			return nil, err
		}
		page, err := items[T](answer[name])
		if err != nil {
			return nil, badAnswer(r.op, c.clean(err.Error()))
		}
		before := len(all)
		for _, one := range page {
			if !known[one.id()] {
				known[one.id()] = true
				all = append(all, one)
			}
		}
		next := nextPage(answer[name+"_links"])
		switch {
		case r.query.Has("offset") && len(page) > 0: // such a list has no links
			r.query.Set("offset", strconv.Itoa(len(all)))
		case enough(page) || next == "":
			return all, nil
		default:
			r.query.Set("marker", next)
		}
		if len(all) == before {
			return nil, &Error{Op: r.op, Kind: ErrAnswered, Message: "Nova sends the same page again and again"}
		}
	}
}

// nextPage gives the marker of the next page, which is in a list's links. It is empty after the last page. The rest
// of the link is not used: behind a proxy, Nova may have a wrong idea of its own address.
func nextPage(raw json.RawMessage) string {
	var links []struct{ Rel, Href string }
	_ = json.Unmarshal(raw, &links) // most lists have none
	for _, l := range links {
		if u, err := url.Parse(l.Href); l.Rel == "next" && err == nil {
			return u.Query().Get("marker")
		}
	}
	return ""
}

// fields sends a request, and gives the fields of the answer by name.
func (c *Client) fields(ctx context.Context, r request) (map[string]json.RawMessage, error) {
	answer, err := c.ask(ctx, r)
	if err != nil {
		return nil, err
	}
	return c.parse(r.op, answer)
}

func (c *Client) parse(op string, answer []byte) (fields map[string]json.RawMessage, err error) {
	if err := json.Unmarshal(answer, &fields); err != nil {
		return nil, badAnswer(op, c.clean(cmp.Or(pageOf(answer), err.Error())))
	}
	return fields, nil
}

// decode reads the thing that the answer has under name.
func decode[T any](c *Client, op string, answer []byte, name string) (one T, err error) {
	fields, err := c.parse(op, answer)
	if err != nil {
		return one, err
	}
	if raw := fields[name]; len(raw) == 0 || string(raw) == "null" {
		return one, badAnswer(op, errLacking.Error())
	}
	if err := json.Unmarshal(fields[name], &one); err != nil {
		return one, badAnswer(op, c.clean(err.Error()))
	}
	if thing, is := any(one).(row); is && thing.id() == "" {
		return one, badAnswer(op, errLacking.Error())
	}
	return one, nil
}

// items reads the rows of a list. It stops at the first row that lacks something. So a long list of empty rows
// takes no memory.
func items[T row](list json.RawMessage) ([]T, error) {
	decoder := json.NewDecoder(bytes.NewReader(list))
	if start, err := decoder.Token(); err != nil || start != json.Delim('[') {
		return nil, errNoList
	}
	var all []T
	for decoder.More() {
		var one T
		if err := decoder.Decode(&one); err != nil {
			return nil, err
		}
		if one.id() == "" {
			return nil, errLacking
		}
		all = append(all, one)
	}
	return all, nil
}

// isTooLong reports whether an answer was longer than mostOfAnswer.
func isTooLong(err error) bool {
	var tooLong *http.MaxBytesError
	return errors.As(err, &tooLong) || errors.As(details(err).cause, &tooLong)
}

// timestamp is a time as Nova writes it: in UTC, mostly without a time zone.
type timestamp struct{ time.Time }

func (t *timestamp) UnmarshalJSON(raw []byte) error {
	if string(raw) == "null" {
		return nil
	}
	var text string
	if err := json.Unmarshal(raw, &text); err != nil {
		return err
	}
	for _, layout := range []string{"2006-01-02T15:04:05", time.RFC3339, time.DateTime} {
		if at, err := time.Parse(layout, text); err == nil {
			t.Time = at.UTC()
			return nil
		}
	}
	return fmt.Errorf("%q is not a time", text)
}

// shown is a text that the answer may lack because a policy hides it.
type shown struct {
	there bool // the answer has the field, even if it is null
	text  string
}

func (s *shown) UnmarshalJSON(raw []byte) error {
	s.there = true
	return json.Unmarshal(raw, &s.text)
}
