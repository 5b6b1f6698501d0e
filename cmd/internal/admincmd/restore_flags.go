package admincmd

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/cmd/internal/cmdio"
	"nova/core/mirror"
	"nova/internal/human"
	"nova/prod/restore"
)

const AboutAcceptLoss = "finish a restore although the buckets lack something that may have been acknowledged"

// RegisterIssuedTokens adds --issued-tokens to a command that can restore.
func RegisterIssuedTokens(c *cobra.Command, choice *mirror.Tokens) {
	c.Flags().Var(tokensValue{choice}, "issued-tokens",
		"`keep|revoke` the tokens that were issued through the API, when you restore a copy or a replica, which does not know of later revocations; a restore from the cluster's own bucket keeps them")
	cmdio.MarkDestructive(c, "issued-tokens")
}

type tokensValue struct{ choice *mirror.Tokens }

func (v tokensValue) String() string { return string(*v.choice) }
func (tokensValue) Type() string     { return "string" }

func (v tokensValue) Set(text string) error {
	choice := mirror.Tokens(strings.ToLower(human.Clean(text)))
	if choice != "" && choice != mirror.KeepTokens && choice != mirror.RevokeTokens {
		return errors.New("give keep or revoke")
	}
	*v.choice = choice
	return nil
}

// RegisterServersAcceptLoss adds the --accept-loss of nova serve, which may also name a generation.
func RegisterServersAcceptLoss(c *cobra.Command, o *restore.Options) {
	f := c.Flags().VarPF(consentValue{o}, "accept-loss", "",
		AboutAcceptLoss+"; this accepts only one loss, and if a later restore meets another, its refusal names the `value` to give")
	f.NoOptDefVal = "true"
	cmdio.MarkDestructive(c, "accept-loss")
}

type consentValue struct{ o *restore.Options }

func (consentValue) Type() string { return "consent" }

func (v consentValue) String() string {
	if v.o.AcceptLossOf != 0 {
		return fmt.Sprint(restore.GenerationWord, v.o.AcceptLossOf)
	}
	return strconv.FormatBool(v.o.AcceptLoss)
}

func (v consentValue) Set(text string) error {
	digits, isNamed := strings.CutPrefix(human.Clean(text), restore.GenerationWord)
	if generation, err := strconv.ParseUint(digits, 10, 32); isNamed && err == nil && generation > 0 {
		v.o.AcceptLoss, v.o.AcceptLossOf = false, uint32(generation)
		return nil
	}
	on, err := cli.ParseSwitch(text)
	if err != nil {
		return fmt.Errorf("give no value, or the one that a refused restore has named, such as %s2", restore.GenerationWord)
	}
	v.o.AcceptLoss, v.o.AcceptLossOf = on, 0
	return nil
}
