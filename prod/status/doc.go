// Package status answers the questions of whoever runs a cluster: is it healthy, how far
// behind is it, why does an object exist, when does it go, what was deleted.
//
// The package only looks: it writes no row and no object, and takes no lease. A store or an etcd
// that does not answer costs a few seconds, and is a part of the answer.
package status
