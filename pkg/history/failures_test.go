package history

import "testing"

func TestOnlyKnownFaultsArePermanent(t *testing.T) {
	for fault, want := range map[string]bool{
		"Image 6f0c could not be found.":  true,
		"Volume 3d1e could not be found.": true,
		"Invalid input received: Invalid volume: Volume attachments can not be created if the volume is in an error state.": true,
		"Invalid input received: Invalid volume: duplicate connectors detected on volume 3d1e (HTTP 400)":                   true,
		"Port update failed for port 9a2b: Unable to correlate PCI slot 0000:81:00.2":                                       true,

		"": false,
		"Volume attachment 77c1 could not be found.": false,
		"ClientException":     false,
		"InternalServerError": false,
		"Binding failed for port 9a2b, please check neutron logs for more information.": false,
		"Invalid input received: Invalid volume: Volume 3d1e status must be available or downloading to reserve, " +
			"but the current status is backing-up. (HTTP 400)": false,
		"Resource provider could not be found for Image cache": false,
	} {
		if got := IsPermanent(fault); got != want {
			t.Errorf("%q: permanent: %v", fault, got)
		}
	}
}
