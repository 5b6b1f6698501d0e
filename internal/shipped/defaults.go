package shipped

import "nova/core"

// Buckets are the S3 buckets of each class.
var Buckets = [core.Classes][]string{core.Standard: {"nova-standard"}, core.Express: {"nova-express"}}

// EtcdPrefix stands before every key in etcd.
const EtcdPrefix = "nova/"
