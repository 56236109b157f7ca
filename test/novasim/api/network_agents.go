package api

// listNetworkAgents is Neutron's GET /v2.0/agents with OVN. Each host also has a metadata agent, which is no layer-2
// agent.
func (s *Server) listNetworkAgents(*request) (any, error) {
	list := []any{}
	for _, a := range s.cloud.NetworkAgents() {
		list = append(list,
			object{"id": a.Host, "agent_type": "OVN Controller agent", "host": a.Host, "alive": a.Alive},
			object{"id": "metadata-" + a.Host, "agent_type": "OVN Metadata agent", "host": a.Host, "alive": a.Alive})
	}
	return object{"agents": list}, nil
}
