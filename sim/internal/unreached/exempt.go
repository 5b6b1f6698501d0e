package main

// exemption is how many branches of a function seeds need not take, and why.
type exemption struct {
	branches int
	why      string
}

const (
	foreignRow = "seeds put no foreign row into a queue"
	noTokens   = "seeds have no access tokens; the bounded model token-again has"
	lostTwice  = "rare: a committed slot must stay lost, or a row damaged, through a restore"
)

var exemptions = map[string]exemption{
	"core/admin/intents.go takePage":       {1, foreignRow},
	"core/admin/markers.go markersOf":      {1, foreignRow},
	"core/admin/pause.go Resume":           {1, "only the host calls it"},
	"core/duty/drain.go take":              {1, foreignRow},
	"core/duty/farahead.go look":           {1, foreignRow},
	"core/duty/gcrewrite.go Step":          {1, "no duty arms a GC of a slot"},
	"core/plan/parts.go addCopied":         {1, "it skips nothing: the piece is sent instead of copied"},
	"core/restore/settle.go afterGaps":     {1, lostTwice},
	"core/restore/settle.go chooseBatch":   {1, lostTwice},
	"core/restore/settle.go readMarkers":   {1, lostTwice},
	"core/restore/settle.go run":           {2, lostTwice},
	"core/serve/intake.go takeRequests":    {1, "no take fails in a seed"},
	"core/serve/tokens.go Step":            {1, noTokens},
	"core/serve/tokens.go deleteUnchanged": {1, noTokens},
}
