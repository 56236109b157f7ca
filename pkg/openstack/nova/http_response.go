package nova

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"
)

// maxResponse limits a response body, in bytes after decompression, so that a broken server cannot exhaust memory.
// It fits a page of 1000 instances of 32 kB each. Tests lower it.
var maxResponse = 32 << 20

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
	// pageSize is the number of rows requested per page. It is Nova's default max_limit; Nova returns fewer if an
	// operator has lowered that.
	pageSize = "1000"
	// maxRestarts limits how often listUntil restarts a listing because an instance was deleted between two pages.
	maxRestarts = 3
)

// row is an element of a list, or the single object of a response.
type row interface {
	// id identifies the row within its list. It is empty if the row lacks a required field.
	id() string
}

var (
	errLacking = errors.New("the requested data is missing")
	errNoList  = errors.New("a list was expected")
)

// get fetches the object under the key name of the response. A response without it is an error.
func get[T any](ctx context.Context, c *Client, r request, name string) (one T, err error) {
	resp, err := c.do(ctx, r)
	if err != nil {
		return one, err
	}
	return decode[T](c, r.op, resp, name)
}

// list fetches all pages of the list under the key name.
func list[T row](ctx context.Context, c *Client, r request, name string) ([]T, error) {
	return listUntil(ctx, c, r, name, func([]T) bool { return false })
}

// listUntil is like list, but stops after the first page for which enough returns true.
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
		resp, err := c.do(ctx, r)
		if size, _ := strconv.Atoi(r.query.Get("limit")); size > 1 && isTooLong(err) {
			// Request smaller pages. Users can attach up to 0.8 MB to one instance, for example 128 metadata items.
			c.pageSizes.Store(address, strconv.Itoa(size/10))
			continue
		}
		if details(err).Code == http.StatusBadRequest && r.query.Has("marker") && restarts < maxRestarts {
			// The marker is the last instance of the previous page, and that instance was deleted. Start over.
			restarts++
			all, known = nil, map[string]bool{}
			r.query.Del("marker")
			continue
		}
		if err != nil {
			return nil, err
		}
		page, links, err := decodePage[T](resp, name)
		if err != nil {
			_, notJSON := c.parse(r.op, resp) // it names a proxy's page
			return nil, cmp.Or[error](notJSON, badResponse(r.op, c.clean(err.Error())))
		}
		before := len(all)
		all = slices.Grow(all, len(page))
		for _, one := range page {
			if id := one.id(); !known[id] {
				known[id] = true
				all = append(all, one)
			}
		}
		next := nextPage(links)
		switch {
		case r.query.Has("offset") && len(page) > 0: // such a list has no links
			r.query.Set("offset", strconv.Itoa(len(all)))
		case enough(page) || next == "":
			return all, nil
		default:
			r.query.Set("marker", next)
		}
		if len(all) == before {
			return nil, &Error{Op: r.op, Kind: ErrAnswered, Message: "Nova keeps returning the same page"}
		}
	}
}

// nextPage returns the marker of the next page from a list's links, or "" after the last page. It ignores the rest
// of the link: behind a proxy, Nova may not know its own address.
func nextPage(raw json.RawMessage) string {
	type link struct{ Rel, Href string }
	var links []link
	var ofKeystone struct{ Next string }
	if json.Unmarshal(raw, &links) != nil && json.Unmarshal(raw, &ofKeystone) == nil { // most lists have none
		links = []link{{"next", ofKeystone.Next}}
	}
	for _, l := range links {
		if u, err := url.Parse(l.Href); l.Rel == "next" && err == nil {
			return u.Query().Get("marker")
		}
	}
	return ""
}

// fields sends a request and returns the top-level fields of the response.
func (c *Client) fields(ctx context.Context, r request) (map[string]json.RawMessage, error) {
	resp, err := c.do(ctx, r)
	if err != nil {
		return nil, err
	}
	return c.parse(r.op, resp)
}

func (c *Client) parse(op string, resp []byte) (fields map[string]json.RawMessage, err error) {
	if err := json.Unmarshal(resp, &fields); err != nil {
		return nil, badResponse(op, c.clean(cmp.Or(pageOf(resp), err.Error())))
	}
	return fields, nil
}

// decode decodes the object under the key name of a response body.
func decode[T any](c *Client, op string, resp []byte, name string) (one T, err error) {
	fields, err := c.parse(op, resp)
	if err != nil {
		return one, err
	}
	if raw := fields[name]; len(raw) == 0 || string(raw) == "null" {
		return one, badResponse(op, errLacking.Error())
	}
	if err := json.Unmarshal(fields[name], &one); err != nil {
		return one, badResponse(op, c.clean(err.Error()))
	}
	if thing, is := any(one).(row); is && thing.id() == "" {
		return one, badResponse(op, errLacking.Error())
	}
	return one, nil
}

// decodePage decodes the list under the key name of a response body, and returns its links too. It reads the body only
// once, because lists are most of a supervisor's work. It fails unless the body is one complete object with that list.
func decodePage[T row](body []byte, name string) (page []T, links json.RawMessage, err error) {
	decoder := json.NewDecoder(bytes.NewReader(body))
	if start, err := decoder.Token(); err != nil || start != json.Delim('{') {
		return nil, nil, errNoList
	}
	found := false
	for decoder.More() {
		key, err := decoder.Token()
		switch {
		case err != nil:
		case key == name:
			found = true
			page, err = items[T](decoder)
		case key == name+"_links", key == "links":
			err = decoder.Decode(&links)
		default:
			err = decoder.Decode(new(json.RawMessage))
		}
		if err != nil {
			return nil, nil, err
		}
	}
	end, _ := decoder.Token()
	if _, err := decoder.Token(); end != json.Delim('}') || !errors.Is(err, io.EOF) || !found {
		return nil, nil, errNoList
	}
	return page, links, nil
}

// items decodes the rows of a list. It fails at the first incomplete row, so a long list of empty rows consumes no
// memory.
func items[T row](decoder *json.Decoder) ([]T, error) {
	if start, err := decoder.Token(); err != nil || start != json.Delim('[') {
		return nil, errNoList
	}
	var all []T
	for decoder.More() {
		all = append(all, *new(T))
		one := &all[len(all)-1]
		if err := decoder.Decode(one); err != nil {
			return nil, err
		}
		if (*one).id() == "" {
			return nil, errLacking
		}
	}
	_, err := decoder.Token() // the end of the list
	return all, err
}

// isTooLong reports whether a response exceeded its size limit.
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
	text, err := unquote(raw)
	if err != nil {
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

// unquote decodes a valid JSON value that has to be a string, without scanning a plain one again.
func unquote(raw []byte) (text string, err error) {
	if len(raw) > 1 && raw[0] == '"' && !bytes.ContainsRune(raw, '\\') {
		return string(raw[1 : len(raw)-1]), nil
	}
	err = json.Unmarshal(raw, &text)
	return text, err
}

// optionalString is a string field that a policy may remove from the response.
type optionalString struct {
	present bool // the field is in the response, even if it is null
	text    string
}

func (s *optionalString) UnmarshalJSON(raw []byte) error {
	s.present = true
	return json.Unmarshal(raw, &s.text)
}
