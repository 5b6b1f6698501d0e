package remedy

import "strings"

// losses has the commands and the flags that give data up, and what each gives up. People paste what a
// message prints without reading on, so no message prints these as a command line.
var losses = []struct{ words, loss string }{
	{"lost accept", "gives up the missing records for good"},
	{"stream delete", "deletes the stream's records"},
	{"stream trim", "deletes records"},
	{"basin delete", "deletes the basin's streams"},
	{"--abort", "deletes the recovery's unfinished copies, and gives up the records that only its hold keeps"},
	{"--accept-loss", "gives up what is missing"},
	{"--accept-lost", "gives up what is missing"},
	{"--issued-tokens", "either revokes every issued token, or brings revoked ones back"},
	{"--drop-damaged", "gives up the damaged records"},
	{"--lost-bucket", "gives up what only that bucket holds"},
	{"--force", "gives up what a running process or bucket still has"},
}

// Loss says what a command gives up, as in "deletes records". It is empty for a safe command.
func (c Command) Loss() string {
	line := strings.Join(strings.Fields(strings.ReplaceAll(string(c), "=", " ")), " ") + " "
	for _, l := range losses {
		if strings.Contains(line, " "+l.words+" ") {
			return l.loss
		}
	}
	return ""
}
