package novasim

import "slices"

// Cell is the cloud's second cell. Only Nova's API notices that it is down: work that has begun there goes on.
type Cell struct {
	// Hosts are mapped to the cell. A name without a host is a mapping without a service.
	Hosts []string `json:"hosts,omitempty"`
	// Older is true if the cell was created before the other one, so that Nova queries it first.
	Older bool `json:"older,omitempty"`
	// Down is true while its database refuses connections.
	Down bool `json:"down,omitempty"`
}

// SetSecondCell replaces the cloud's second cell. The zero Cell removes it.
func (c *Cloud) SetSecondCell(cell Cell) {
	defer c.lock()()
	c.secondCell = cell
}

func (c *Cloud) inSecondCell(host string) bool { return slices.Contains(c.secondCell.Hosts, host) }

// HostsOfDeadCell returns the hosts whose cell is down. Nova's lists of services have only their names.
func (c *Cloud) HostsOfDeadCell() []string {
	defer c.look()()
	if !c.secondCell.Down {
		return nil
	}
	return c.secondCell.Hosts
}

var errCellDown = Refuse(500, "Unexpected API Error. <class 'oslo_db.exception.DBConnectionError'>")

// QueryCellOf returns the refusal of a request that goes straight to a host's cell, or nil (nova/compute/api.py,
// target_host_cell).
func (c *Cloud) QueryCellOf(host string) error {
	if slices.Contains(c.HostsOfDeadCell(), host) {
		return errCellDown
	}
	return nil
}

// SearchCellsFor returns the refusal of a request that queries the cells in turn until it has found a host's service or
// hypervisor, or nil (nova/compute/api.py, _find_service_in_cell and compute_node_get).
func (c *Cloud) SearchCellsFor(host string) error {
	defer c.look()()
	if c.secondCell.Down && (c.secondCell.Older || c.inSecondCell(host)) {
		return errCellDown
	}
	return nil
}

// QueryAllCells returns the refusal of a request that needs every cell, or nil (nova/compute/api.py, get_migrations and
// compute_node_get_all).
func (c *Cloud) QueryAllCells() error {
	defer c.look()()
	if c.secondCell.Down {
		return errCellDown
	}
	return nil
}
