package nova

import (
	"maps"
	"net/http"
	"testing"
)

func TestProjectNamesFollowsKeystonesPages(t *testing.T) {
	pages := map[string]string{
		"": `{"projects": [{"id": "a", "name": "mail"}], "truncated": true,
			"links": {"next": "http://internal.invalid/v3/projects?limit=1&marker=a", "previous": null}}`,
		"a": `{"links": {"next": "http://internal.invalid/v3/projects?limit=1&marker=b"},
			"projects": [{"id": "b", "name": "shop"}]}`,
		"b": `{"projects": [], "links": {"next": null}}`,
	}
	cloud := newCloud(t, func(w http.ResponseWriter, r *http.Request) { says(pages[r.URL.Query().Get("marker")])(w, r) })
	got, err := cloud.client().ProjectNames(t.Context())
	if want := map[string]string{"a": "mail", "b": "shop"}; !maps.Equal(got, want) || err != nil {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
