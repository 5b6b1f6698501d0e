package cli

import (
	"errors"
	"fmt"
	"math/big"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/internal/human"
)

// tolerant is a flag whose text is rewritten into the form that pflag parses.
type tolerant struct {
	pflag.Value
	rewrite func(string) (string, error)
	last    *string // nil until the flag is set
	differs bool    // it was set to different values
}

func (v *tolerant) Set(text string) error {
	text, err := v.rewrite(text)
	if err != nil {
		return err
	}
	v.differs = v.differs || (v.last != nil && *v.last != text)
	v.last = &text
	if err = v.Value.Set(text); errors.As(err, new(*strconv.NumError)) {
		return errors.New("the number is negative or too large")
	}
	return err
}

// tolerate gives every flag of a command tree the parser of package human for its kind.
func tolerate(c *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if _, done := f.Value.(*tolerant); done {
			return
		}
		f.Value = &tolerant{Value: f.Value, rewrite: rewriterOf(f)}
		if f.DefValue == "0s" || f.DefValue == "[]" { // Help leaves these out only for pflag's own types.
			f.DefValue = ""
		}
	}
	c.Flags().VisitAll(wrap)
	c.PersistentFlags().VisitAll(wrap)
	refuseRepeated(c)
	for _, sub := range c.Commands() {
		tolerate(sub)
	}
}

var addressFlag = regexp.MustCompile(`(^|-)(url|endpoint|server|s3|etcd|instances|origin)$`)

var (
	// keywordFlags take one of a few words in lower case.
	keywordFlags = []string{"cipher", "class", "duty", "guard", "log-format", "log-level", "retention", "timestamps"}
	// nameFlags may take the name of a stream or a token, in which every character counts.
	nameFlags = []string{"prefix", "stream", "to", "token-prefix"}
)

// TrimLineEnd removes what a file from Windows, or a secret that echo has written, leaves at the end of a value.
// It refuses the name of an existing file: an earlier release may have made a cluster there.
func TrimLineEnd(s string) (string, error) {
	trimmed := strings.TrimRight(s, "\r\n")
	if trimmed == s {
		return s, nil
	}
	if exists(s) {
		return s, fmt.Errorf("%q ends with a line end, and a file or directory has that name: remove the line end, and rename that if it is the one that is meant", s)
	}
	return trimmed, nil
}

// rewriterOf tells a flag's kind by its type and name.
func rewriterOf(f *pflag.Flag) func(string) (string, error) {
	switch kind := strings.TrimRight(f.Value.Type(), "0123456789"); {
	case slices.Contains(keywordFlags, f.Name):
		return func(s string) (string, error) { return strings.ToLower(human.Clean(s)), nil }
	case kind == "duration":
		return func(s string) (string, error) {
			if f.Name == "max-age" && strings.EqualFold(human.Clean(s), "infinite") { // as nova stream show prints it
				return "0s", nil
			}
			d, err := human.ParseDuration(s)
			return d.String(), err
		}
	case kind == "int" && f.Name == "size":
		return rewriteBytes
	case kind == "int" || kind == "uint" || kind == "float":
		return func(s string) (string, error) {
			return rewriteNumber(s, kind != "float", mostMiB(f.Name))
		}
	case kind == "bool":
		return rewriteBool
	case f.Name == "listen": // Its scheme says that plain HTTP is meant.
		return func(s string) (string, error) { return human.Address(s), nil }
	case strings.HasSuffix(f.Name, "-listen"):
		return func(s string) (string, error) { return strings.TrimPrefix(human.Address(s), "http://"), nil }
	case f.Name == "s3" || f.Name == "object-cache-instances":
		return func(s string) (_ string, err error) {
			all := human.Addresses(s)
			for i := 0; i < len(all) && err == nil; i++ {
				all[i], err = endpointURL(all[i])
			}
			return strings.Join(all, ","), err
		}
	case addressFlag.MatchString(f.Name):
		return func(s string) (string, error) { return strings.Join(human.Addresses(s), ","), nil }
	case kind == "stringSlice":
		return func(s string) (string, error) {
			if f.Name == "may" || f.Name == "ops" { // These list keywords.
				s = strings.ToLower(human.Clean(comma.ReplaceAllString(s, ",")))
			}
			return strings.Trim(comma.ReplaceAllString(strings.TrimSpace(s), ","), ","), nil
		}
	case pathFlag.MatchString(f.Name):
		return rewritePath
	case (kind == "string" || kind == "stringArray") && !slices.Contains(nameFlags, f.Name):
		return TrimLineEnd
	}
	return func(s string) (string, error) { return s, nil }
}

var comma = regexp.MustCompile(`\s*[,\n][\s,]*`)

// mostMiB is the largest value of a flag in MiB, and 0 for another flag. A larger one was probably meant as bytes.
func mostMiB(flag string) int64 {
	const tib = 1 << 20
	switch {
	case !strings.Contains(flag, "-mib"):
		return 0
	case flag == "postgres-quota-mib" || flag == "staging-mib" || flag == "journal-max-mib": // Large disks have several TiB.
		return 16*tib - 1
	case flag == "etcd-quota-mib":
		return tib
	}
	return tib - 1
}

func rewriteNumber(s string, whole bool, mostMiB int64) (string, error) {
	isMiB := mostMiB > 0
	parse, decimals := human.ParseNumber, 18
	if whole {
		parse, decimals = human.ParseInteger, 0
	}
	n, err := parse(s)
	if mib, hasUnit := human.ParseMiB(s); isMiB && hasUnit {
		if n, err = mib, nil; n.Sign() != 0 && n.FloatString(decimals) == "0" { // 0 often means no limit.
			err = fmt.Errorf("%q is too small: give at least 1 MiB", s)
		}
	}
	if err != nil {
		return "", err
	}
	if isMiB && n.Cmp(big.NewRat(mostMiB, 1)) > 0 {
		return "", fmt.Errorf("%s MiB is too large, since the limit is %d: if you mean bytes, give a unit, as in 8GiB or 8589934592B", n.FloatString(0), mostMiB)
	}
	return n.FloatString(decimals), nil
}

// rewriteBytes takes a number of bytes, or a size with a unit.
func rewriteBytes(s string) (string, error) {
	if mib, hasUnit := human.ParseMiB(s); hasUnit && strings.ContainsAny(s, "Bb") { // 2k stays 2000.
		return mib.Mul(mib, big.NewRat(1<<20, 1)).FloatString(0), nil
	}
	return rewriteNumber(s, true, 0)
}

// endpointURL makes a URL of an S3 endpoint's address. Only on loopback can it guess the scheme.
func endpointURL(s string) (string, error) {
	if strings.Contains(s, "://") || strings.Contains(s, "@") { // An error would show a password.
		return s, nil
	}
	if host, _, err := net.SplitHostPort(s); err == nil && (host == "localhost" || net.ParseIP(host).IsLoopback()) {
		return "http://" + s, nil
	}
	return "", fmt.Errorf("%q is no address of an S3 endpoint: begin it with https:// or http://", s)
}

func rewriteBool(s string) (string, error) {
	switch strings.ToLower(human.Clean(s)) {
	case "1", "t", "true", "yes", "on":
		return "true", nil
	case "0", "f", "false", "no", "off":
		return "false", nil
	}
	return "", errors.New("give true or false")
}

// Which way a duration counts in a flag of TimeVar.
const (
	Past   = human.Past
	Future = human.Future
)

// TimeVar defines a flag for a time. The variable keeps its value unless the flag is given.
func TimeVar(f *pflag.FlagSet, t *time.Time, name string, toward human.Direction, usage string) {
	f.Var(timeValue{t, toward}, name, usage)
}

type timeValue struct {
	t      *time.Time
	toward human.Direction
}

func (v timeValue) Set(s string) (err error) {
	if s != "" {
		*v.t, err = human.ParseTime(s, time.Now(), v.toward)
	}
	return err
}

func (timeValue) String() string { return "" }
func (timeValue) Type() string   { return "time" }
