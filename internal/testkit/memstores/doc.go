// Package memstores is a metastore, an S3 server and their connections in memory, over sim/world. Tests run
// production code on them in a bubble of testing/synctest, where waiting takes no real time.
//
//	synctest.Test(t, func(t *testing.T) {
//		stores := memstores.Start(t, shipped.Dials())
//		config := cluster.Config{Meta: stores.Meta, S3: stores.S3, Buckets: stores.Buckets, Dials: stores.Dials}
//		…
//	})
//
// A goroutine that waits for a socket or a mutex stops the bubble's clock, and the test hangs. Use
// Stores.Serve instead of httptest.NewServer.
//
// Host seeds (scenarios/host) assemble the same parts with their own Faults, Observer and Endpoint.
// Seeds of single components (internal/testkit/steptest) use the lighter Directory and Table.
// Only tests and scenarios may import this package.
package memstores
