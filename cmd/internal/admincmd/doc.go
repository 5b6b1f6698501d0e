// Package admincmd holds the commands of operators, which open the metastore and the buckets
// themselves: status, verify, backup, restore, upgrade and the repairs.
package admincmd
