package agents

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/xrash/smetrics"

	"github.com/nova-evac/nova-evac/pkg/config"
)

// Unknown gives a sentence for each parameter that none of our agents takes. Otherwise nobody
// would notice that such a parameter has no effect. Pacemaker's own parameters do not count.
func Unknown(given map[string]string) (found []string) {
	known := config.Known()
	for _, p := range slices.Concat(fenceLibrary, Patience.Parameters) {
		known = append(known, p.Spellings()...)
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		plain := strings.ReplaceAll(strings.TrimSpace(name), "-", "_")
		if given[name] == "" || pacemakers(plain) || slices.Contains(known, plain) {
			continue
		}
		meant := ""
		if near := nearest(plain, known); near != "" {
			meant = ": did you mean " + near + "?"
		}
		found = append(found, fmt.Sprintf("unknown parameter %s is ignored%s", name, meant))
	}
	return found
}

// pacemakers reports whether Pacemaker gives a parameter of this name to agents, or reads it in their place.
func pacemakers(name string) bool {
	return strings.HasPrefix(name, "pcmk_") || strings.HasPrefix(name, "CRM_meta_") ||
		slices.Contains([]string{
			"crm_feature_set", "nodename", "force", "provides", "priority", "stonith_timeout"}, name)
}

// nearest gives the known name that is most like a name, and
// differs by two letters at most. It is empty if there is none.
func nearest(name string, known []string) string {
	best, least := "", 3
	for _, k := range known {
		d := smetrics.WagnerFischer(strings.ReplaceAll(name, "_", ""), strings.ReplaceAll(k, "_", ""), 1, 1, 1)
		if d < least {
			best, least = k, d
		}
	}
	return best
}
