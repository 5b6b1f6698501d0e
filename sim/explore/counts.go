package explore

// counts are the numbers of states of the small worlds, with reduction. To write them again,
// run `go test ./sim/explore -run TestWorlds -all -rewrite`, and explain each difference
// before you commit it.
var counts = map[string]int{
	"absorb-rewrite": 407745,
	"age":            5184331,
	"basin-again":    564,
	"bury-two":       1375878,
	"bury-unsettled": 1700264,
	"claim-empty":    123254,
	"claim-settle":   375422,
	"claim-two":      49517,
	"collect":        9133,
	"collect-two":    2834578,
	"order-retire":   967,
	"order-rewrite":  281,
	"order-trim":     102,
	"orphan-late":    74424,
	"orphan-retry":   1447405,
	"reap-reader":    265640,
	"reap-two":       109292,
	"retire":         3089968,
	"settle-open":    799359,
	"settle-retry":   384277,
	"settle-two":     4486814,
	"settle-wide":    971896,
	"settle-zombie":  10647,
	"token-again":    2175,
	"trim-rewrite":   7403940,
	"trim-two":       989128,
	"upload-left":    508702,
}
