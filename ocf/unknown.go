package ocf

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/util/suggest"
)

// UnknownParameters returns a warning for each parameter that none of our agents accepts, since it would otherwise be
// ignored without anyone noticing. Pacemaker's own parameters are exempt.
func UnknownParameters(given map[string]string) (warnings []string) {
	known := config.AllSpellings()
	for _, p := range slices.Concat(compatibilityParameters, Patience.Parameters) {
		known = append(known, p.Spellings()...)
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		canonical := strings.ReplaceAll(strings.TrimSpace(name), "-", "_")
		if given[name] == "" || isPacemakerParameter(canonical) || slices.Contains(known, canonical) {
			continue
		}
		hint := suggest.Hint(suggest.Closest(canonical, known))
		warnings = append(warnings, fmt.Sprintf("unknown parameter %s is ignored%s", name, hint))
	}
	return warnings
}

// isPacemakerParameter reports whether Pacemaker passes the named parameter to agents, or interprets it itself.
func isPacemakerParameter(name string) bool {
	return strings.HasPrefix(name, "pcmk_") || strings.HasPrefix(name, "CRM_meta_") ||
		slices.Contains([]string{
			"crm_feature_set", "nodename", "force", "provides", "priority", "stonith_timeout"}, name)
}
