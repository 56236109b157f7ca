package cib

import "testing"

func TestCheckPacemakerVersion(t *testing.T) {
	for version, tooOld := range map[string]bool{
		"1.1.23-1.el7": true, "2.0.5+20201202.ba59be712-150300": true, "2.1.2-ada5c3b36e2": true, "2.1.4-5.el9": true,
		"2.1.5-a3f44794f94": false, "2.1.10-1.el9": false, "3.0.0-3.0.0": false, "": false, "none": false,
	} {
		c, err := Parse([]byte(`<cib><configuration><crm_config><cluster_property_set id="cib-bootstrap-options">` +
			`<nvpair name="dc-version" value="` + version + `"/></cluster_property_set></crm_config></configuration></cib>`))
		if err != nil {
			t.Fatal(err)
		}
		if err := c.CheckPacemakerVersion(); (err != nil) != tooOld {
			t.Errorf("%q: %v", version, err)
		}
	}
}
