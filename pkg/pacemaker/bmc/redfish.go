package bmc

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
)

// The limits of one request.
const (
	maxRedirects = 3
	maxAnswer    = 1 << 20
)

// resource is the part of Redfish's resources that leads to the machines.
type resource struct {
	Systems link
	Members []link
	UUID    string
	Actions map[string]any
}

type link struct {
	Path string `json:"@odata.id"`
}

// redfishSystems takes the path of fence_redfish.
func (a access) redfishSystems(ctx context.Context) (systems []System) {
	members := []link{{a.options["systems_uri"]}}
	if members[0].Path == "" {
		root, err := a.get(ctx, cmp.Or(a.options["redfish_uri"], "/redfish/v1"))
		if err != nil {
			return nil
		}
		collection, err := a.get(ctx, root.Systems.Path)
		if err != nil {
			return nil
		}
		members = collection.Members
	}
	for _, member := range members {
		system, err := a.get(ctx, member.Path)
		if err != nil {
			return nil
		}
		id, _ := ParseUUID(system.UUID) // it need not have one
		_, hasReset := system.Actions["#ComputerSystem.Reset"]
		systems = append(systems, System{UUID: id, URI: member.Path, LacksSwitch: !hasReset})
	}
	return systems
}

// get reads a resource. Of a link or a redirect only the path counts, so the password goes to no other host.
func (a access) get(ctx context.Context, path string) (r resource, err error) {
	host := a.options["ip"]
	if _, _, err := net.SplitHostPort(host); err != nil {
		host = net.JoinHostPort(strings.Trim(host, "[]"), cmp.Or(a.options["ipport"], "443"))
	}
	url := "https://" + host + "/" + strings.TrimLeft(path, "/")
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return r, err
	}
	request.SetBasicAuth(a.options["username"], a.password)
	request.Header.Set("Accept", "application/json")
	client := http.Client{
		Timeout: a.requestTime(),
		Transport: &http.Transport{DisableKeepAlives: true,
			TLSClientConfig: &tls.Config{InsecureSkipVerify: a.options["ssl_insecure"] != ""}}, // as the agent does
		CheckRedirect: func(next *http.Request, earlier []*http.Request) error {
			if len(earlier) > maxRedirects {
				return http.ErrUseLastResponse
			}
			next.URL.Scheme, next.URL.Host, next.Host = "https", host, ""
			next.SetBasicAuth(a.options["username"], a.password)
			return nil
		},
	}
	response, err := client.Do(request)
	if err != nil {
		return r, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return r, errors.New(response.Status)
	}
	err = json.NewDecoder(io.LimitReader(response.Body, maxAnswer)).Decode(&r)
	return r, err
}
