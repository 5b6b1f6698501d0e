// Package defaults says where a cluster lives unless flags say otherwise.
package defaults

import "nova/core"

// Buckets are the S3 buckets of each class.
var Buckets = [core.Classes][]string{core.Standard: {"nova-standard"}, core.Express: {"nova-express"}}

// Prefix stands before every key in etcd.
const Prefix = "nova/"
