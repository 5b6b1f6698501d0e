package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/status"
)

func TestStatusAndConsolesPriceRequestsByTheirFlags(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	_, at := daemonOf(t, []string{"dev", "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--price-per-1000-puts", "7"}, `console +(\S+)`, `--etcd (\S+)`, `--s3 (\S+)`)
	_, auditor := daemonOf(t, []string{"auditor", "--auditor", "c", "--etcd", at[1], "--s3", at[2], "--local-dials", "--metrics-listen", "127.0.0.1:0", "--price-per-1000-gets", "0.25"}, `for=metrics address=(\S+)`)
	deadline := time.Now().Add(2 * time.Minute)
	for console, want := range map[string]string{
		at[0]: "at $7 for 1,000 PUTs or LISTs and $0.0004 for",
		"http://" + auditor[0] + status.ConsolePath: "at $0.005 for 1,000 PUTs or LISTs and $0.25 for",
	} {
		for page := ""; !strings.Contains(page, want); time.Sleep(100 * time.Millisecond) {
			if page = pageAt(t, console+"status"); time.Now().After(deadline) {
				t.Fatalf("%s lacks %q:\n%s", console, want, page)
			}
		}
	}
	var status status.Status
	for ; status.Usage.Requests["get"] == 0; time.Sleep(100 * time.Millisecond) {
		_, out, errs := nova(t, "", "status", "--json", "--no-stores", "--etcd", at[1], "--local-dials", "--price-per-1000-puts", "0", "--price-per-1000-gets", "1")
		if err := json.Unmarshal([]byte(out), &status); err != nil || time.Now().After(deadline) {
			t.Fatalf("no rate of GETs: %v\n%s%s", err, out, errs)
		}
	}
	u := status.Usage
	if want := (u.Requests["get"] + u.Requests["head"]) * 2592; u.MonthlyCost < want*0.999 || u.MonthlyCost > want*1.001 {
		t.Errorf("%v cost %v a month, want %v", u.Requests, u.MonthlyCost, want)
	}
}

func TestWrongPricesAreRefused(t *testing.T) {
	for _, wrong := range []string{"-1", "NaN", "1e9", "cheap"} {
		if code, _, errs := nova(t, "", "status", "--etcd", "127.0.0.1:1", "--price-per-1000-puts="+wrong); code != 2 || !strings.Contains(errs, "--price-per-1000-puts") {
			t.Errorf("a price of %s: exit code %d, %s", wrong, code, errs)
		}
	}
}
