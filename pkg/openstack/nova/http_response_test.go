package nova

import "testing"

func TestDecodePageNeedsACompleteList(t *testing.T) {
	const rows = `[{"id":"a","updated":"2026-03-01T03:00:08\u005a"},{"id":"b","updated":"2026-03-01T03:00:08Z"}]`
	const body = `{"other":{"servers":[1]},"servers":` + rows + `,"servers_links":[]}`
	page, links, err := decodePage[server]([]byte(body+"\n"), "servers")
	if err != nil || len(page) != 2 || string(links) != "[]" || page[0].Updated != page[1].Updated {
		t.Errorf("%+v, %s, %v", page, links, err)
	}
	bad := []string{`null`, rows, `{}`, `{"servers":null}`, `{"servers":{}}`, `{"servers":[{}]}`, `{"servers":[}}`,
		`{"servers":[]]`, `{"servers":[],}`, `{"servers":[{"id":"a"},]}`, `{"servers":[] "a":1}`, body + body, body + "x",
		`{"servers":[{"id":"a","updated":1}]}`}
	for n := range body {
		bad = append(bad, body[:n])
	}
	for _, text := range bad {
		if page, _, err := decodePage[server]([]byte(text), "servers"); err == nil {
			t.Errorf("%s is a list of %d", text, len(page))
		}
	}
}
