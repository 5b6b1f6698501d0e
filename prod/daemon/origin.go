package daemon

// Origin returns the id of the cluster, and the generation that this process serves.
func (s *Session) Origin() (cluster string, generation uint32) {
	return s.c.identity.ID, s.c.Generation
}
