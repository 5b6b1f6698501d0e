package clients

// scrubbed implements scrubs.Cluster.
type scrubbed struct{ w *Workload }

func (c scrubbed) Serves() bool { return c.w.cluster.Serves() }

func (c scrubbed) HasHarmed(key string) bool { return c.w.harmed[key] }
