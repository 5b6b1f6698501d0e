package servercmd

import (
	"strings"
	"testing"

	"nova/cmd/internal/cmdio"
	"nova/core"
)

// core.TestSpecDialsKeepTheirContracts has the numbers of the specification.
//
// Spec OR4, RC11, SR16, SR28, TD16, R9, R10, R11, R41, R42, SR15, ST8, ST19, RC3, TC3.
func TestServeDepartsOnlyFromTheListedDials(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL", "")
	t.Setenv("AWS_ENDPOINT_URL_S3", "")
	const minute = 60_000
	for flags, ageCaps := range map[string][core.Classes]core.Ms{
		"--data=unused --bucket=unused": {24 * 60 * minute, 60 * minute},
		"--data=unused":                 {5 * minute, 5 * minute},
	} {
		s := &Server{}
		command := s.command()
		if err := command.Flags().Parse(strings.Fields(flags + " --staging-mib=0 --staging-dir=unused")); err != nil {
			t.Fatal(err)
		}
		if err := s.Check(&cmdio.Call{Command: command}); err != nil {
			t.Fatal(err)
		}
		want := core.SpecDials()
		want.AgeCap, want.AbsorbEvery, want.SettleBatch = ageCaps, 5000, 256
		want.PartMax, want.PartWidth = 16<<20, 16                                     // The specification sets only the least size of a part.
		want.BackupEvery, want.MinReplicas = s.dials.BackupEvery, s.dials.MinReplicas // The specification has neither.
		if s.dials != want {
			t.Errorf("nova serve %s has the dials\n%+v, want\n%+v", flags, s.dials, want)
		}
	}
}
