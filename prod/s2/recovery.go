package s2

// RecoveryHeader is Nova's own. It has the key of the recovery that sends the request. A stream or basin that
// such a request creates is closed: other clients get rate_limited, and other recoveries resource_already_exists.
// Anybody may still list it, read its configuration, or delete it. The key is no secret, and grants no right.
//
// A stream is closed while its delete-on-empty is UnfinishedSecs. A basin takes no new stream from others
// until the recovery configures it.
const RecoveryHeader = "Nova-Recovery"

// AnyRecovery is the value of RecoveryHeader that passes for the key of every recovery.
const AnyRecovery = "*"

// UnfinishedSecs is the delete-on-empty of a stream until it is recovered whole: ten years and three seconds.
const UnfinishedSecs = 10*365*86400 + 3
