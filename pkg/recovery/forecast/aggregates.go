package forecast

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// The metadata of host aggregates restricts the scheduler only if the matching filter is enabled, and no API shows
// which filters are. The forecast assumes that an operator who set such metadata also enabled its filter, and each
// shortage names that filter. The rules are those of nova/scheduler/filters and nova/scheduler/request_filter.py.

const (
	// aggregateSpec is the scope of the extra specs that require metadata of an aggregate.
	aggregateSpec = "aggregate_instance_extra_specs:"
	// projectsKey is the prefix of the metadata keys that reserve an aggregate for projects.
	projectsKey = "filter_tenant_id"
)

// valueSet holds the values of one metadata key, across all aggregates of a host.
type valueSet map[string]bool

// restrictions are the rules that a host's aggregates impose on the instances that may go there.
type restrictions struct {
	metadata map[string]valueSet
	// projects and flavors are nil if the host accepts all.
	projects, flavors valueSet
	// isolating are the traits that an instance must require, and imageKeys the keys that name image properties. Both
	// are sorted.
	isolating, imageKeys []string
	// maxInstances is -1 if there is no limit.
	maxInstances int
}

// restrictionsOf merges the metadata of a host's aggregates. A value may be a comma-separated list.
func restrictionsOf(aggregates []nova.Aggregate) restrictions {
	r := restrictions{metadata: map[string]valueSet{}, maxInstances: -1}
	for _, a := range aggregates {
		for key, values := range a.Metadata {
			if r.metadata[key] == nil {
				r.metadata[key] = valueSet{}
			}
			for value := range strings.SplitSeq(values, ",") {
				r.metadata[key][strings.TrimSpace(value)] = true
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(r.metadata)) {
		scope, _, _ := strings.Cut(key, "_")
		switch trait, isTrait := strings.CutPrefix(key, "trait:"); {
		case isTrait && r.metadata[key]["required"]:
			r.isolating = append(r.isolating, trait)
		case strings.HasPrefix(key, projectsKey):
			if r.projects == nil {
				r.projects = valueSet{}
			}
			maps.Copy(r.projects, r.metadata[key])
		case scope == "hw", scope == "os", scope == "img": // the filter sees only Nova's standard image properties
			r.imageKeys = append(r.imageKeys, key)
		}
	}
	r.flavors = r.metadata["instance_type"]
	for value := range r.metadata["max_instances_per_host"] {
		if limit, err := strconv.Atoi(value); err == nil && (r.maxInstances < 0 || limit < r.maxInstances) {
			r.maxInstances = limit
		}
	}
	return r
}

// shortage returns the kind of host that an instance needs if the restrictions reject it, or "" if they accept it.
// instances is the number that the host already has.
func (r restrictions) shortage(inst instance, instances int) string {
	for _, want := range inst.aggregate {
		if !r.satisfies(want) {
			return want.shortage
		}
	}
	for _, trait := range r.isolating {
		if !slices.Contains(inst.required, trait) {
			return "hosts that are not isolated for the trait " + trait + " (enable_isolated_aggregate_filtering)"
		}
	}
	for _, key := range r.imageKeys {
		if value := inst.image[key]; value != "" && !r.metadata[key][value] {
			return "hosts that accept images with " + key + "=" + value + " (AggregateImagePropertiesIsolation)"
		}
	}
	switch {
	case r.projects != nil && !r.projects[inst.project]:
		return "hosts that are not reserved for other projects (AggregateMultiTenancyIsolation)"
	case r.projects == nil && inst.confined:
		return "hosts in the aggregates of its project (limit_tenants_to_placement_aggregate)"
	case r.flavors != nil && !r.flavors[inst.flavor]:
		return "hosts that are not reserved for other flavors (AggregateTypeAffinityFilter)"
	case r.maxInstances >= 0 && instances >= r.maxInstances:
		return "hosts below their max_instances_per_host (AggregateNumInstancesFilter)"
	}
	return ""
}

// requiredMetadata is an extra spec that an aggregate of the instance's host must match.
type requiredMetadata struct{ key, requirement, shortage string }

func (r restrictions) satisfies(want requiredMetadata) bool {
	for value := range r.metadata[want.key] {
		if matchesSpec(value, want.requirement) {
			return true
		}
	}
	return false
}

// metadataRequiredBy returns the extra specs that AggregateInstanceExtraSpecsFilter matches. The filter also reads
// specs without a scope, but those often serve other purposes. They count only if the instance's own host, whose
// restrictions are home, satisfies them: otherwise the filter cannot have been enabled.
func metadataRequiredBy(specs map[string]string, home restrictions) (wanted []requiredMetadata) {
	for _, spec := range slices.Sorted(maps.Keys(specs)) {
		key, scoped := strings.CutPrefix(spec, aggregateSpec)
		want := requiredMetadata{key: key, requirement: specs[spec]}
		if scoped || !strings.Contains(spec, ":") && home.satisfies(want) {
			want.shortage = fmt.Sprintf("hosts in an aggregate that matches %s=%q (AggregateInstanceExtraSpecsFilter)",
				key, specs[spec])
			wanted = append(wanted, want)
		}
	}
	return wanted
}

// matchesSpec reports whether a metadata value meets the requirement of an extra spec, which may begin with an operator
// (nova/scheduler/filters/extra_specs_ops.py).
func matchesSpec(value, requirement string) bool {
	words := strings.Fields(requirement)
	if len(words) < 2 {
		return value == requirement
	}
	operator, operand := words[0], words[1]
	switch operator {
	case "<or>":
		return value != "<or>" && slices.Contains(words, value)
	case "<in>":
		return strings.Contains(value, operand)
	case "<all-in>":
		return !slices.ContainsFunc(words[1:], func(word string) bool { return !strings.Contains(value, word) })
	case "s==", "s!=", "s<", "s<=", "s>", "s>=":
		return compare(value, operator[1:], operand)
	case "=", "==", "!=", "<=", ">=":
		have, haveErr := strconv.ParseFloat(value, 64)
		want, wantErr := strconv.ParseFloat(operand, 64)
		return haveErr == nil && wantErr == nil && compare(have, operator, want)
	}
	return value == requirement
}

// compare applies one of Nova's comparison operators, among which "=" means at least.
func compare[T string | float64](a T, operator string, b T) bool {
	switch operator {
	case "==":
		return a == b
	case "!=":
		return a != b
	case "<":
		return a < b
	case "<=":
		return a <= b
	case ">":
		return a > b
	}
	return a >= b
}

// confinedProjects returns the projects whose instances can go only to the aggregates that name them, as with
// limit_tenants_to_placement_aggregate. That setting reads one project from each key, not a list. An instance outside
// the aggregates of its project shows that the setting is off.
func (c *Cloud) confinedProjects() map[string]bool {
	hostsOf := map[string]map[string]bool{} // by project
	for _, a := range c.Aggregates.Value {
		for key, project := range a.Metadata {
			if !strings.HasPrefix(key, projectsKey) {
				continue
			}
			if hostsOf[project] == nil {
				hostsOf[project] = map[string]bool{}
			}
			for _, host := range a.Hosts {
				hostsOf[project][host] = true
			}
		}
	}
	confined := map[string]bool{}
	for project := range hostsOf {
		confined[project] = true
	}
	for host, instances := range c.Instances {
		for _, i := range instances.Value {
			if !hostsOf[i.Project][host] {
				delete(confined, i.Project)
			}
		}
	}
	return confined
}

func hasKeyWithPrefix(m map[string]string, prefix string) bool {
	for key := range m {
		if strings.HasPrefix(key, prefix) {
			return true
		}
	}
	return false
}
