package forecast

import "testing"

func TestMatchesSpec(t *testing.T) {
	for _, test := range []struct {
		value, requirement string
		want               bool
	}{
		{"ssd", "ssd", true}, {"ssd", "hdd", false}, {"fast disk", "fast disk", true},
		{"5", "= 4", true}, {"3", "= 4", false}, {"4.0", "== 4", true}, {"4", "!= 4", false},
		{"10", ">= 9", true}, {"10", "<= 9", false}, {"many", ">= 1", false}, {"5", "> 4", false},
		{"10", "s< 9", true}, {"a", "s<= a", true}, {"b", "s> a", true}, {"a", "s>= b", false}, {"a", "s== a", true}, {"a", "s!= a", false},
		{"nvme", "<or> ssd <or> nvme", true}, {"hdd", "<or> ssd <or> nvme", false},
		{"gcc12", "<in> gcc", true}, {"aes mmx", "<all-in> aes mmx", true}, {"aes", "<all-in> aes mmx", false},
	} {
		if got := matchesSpec(test.value, test.requirement); got != test.want {
			t.Errorf("%q against %q: %v", test.value, test.requirement, got)
		}
	}
}
