// Package auditor runs the eight duties under their guard, and takes the backups of the metastore. It also
// pauses the duties, and counts their backlog.
package auditor
