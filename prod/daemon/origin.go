package daemon

// Origin returns the id of the cluster, and the generation that this process serves.
func (s *Session) Origin() (cluster string, generation uint32) {
	return s.Cluster.Identity().ID, s.Cluster.Generation
}
