package transfer

import (
	"context"
	"errors"

	"nova/prod/client"
	"nova/prod/s2"
)

// All copies every basin.
func (c *Copier) All(ctx context.Context) error {
	account, err := c.Source("")
	if err != nil {
		return err
	}
	copied := 0
	for basin, err := range account.Basins(ctx, "") {
		if err != nil {
			return atSource(err)
		}
		if basin.DeletedAt != nil {
			continue
		}
		copied++
		name := Name{Basin: basin.Name}
		if err := c.Copy(ctx, name, name); endsAll(ctx, err) {
			return err
		} else if err != nil {
			c.problem(name, "not copied: %v", err)
		}
	}
	if copied == 0 {
		return errors.New("the source shows no basin: check its address, and what its token may list")
	}
	return c.noteSurplusBasins(ctx, account)
}

func (c *Copier) noteSurplusBasins(ctx context.Context, source *client.Client) error {
	target, err := c.Target("")
	if err != nil {
		return err
	}
	return noteSurplus(c, "only the target has", "basin", source.Basins(ctx, ""), target.Basins(ctx, ""), func(b s2.BasinInfo) (string, bool) {
		return b.Name, b.DeletedAt == nil && b.Name != client.DefaultBasin
	})
}

// isUnused reports whether a basin of the target has neither settings nor streams.
func (c *Copier) isUnused(ctx context.Context, basin string, config s2.BasinConfig) bool {
	target, err := c.Target(basin)
	if err != nil || len(differences(s2.BasinConfig{}, config)) > 0 {
		return false
	}
	for _, err := range target.Streams(ctx, basin, "") {
		_ = err // The basin then counts as used.
		return false
	}
	return true
}
