package status

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"nova/prod/admin"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/mirror"
)

// processMetrics say which stores do not answer this process, how many replicas its stars have, and how its journal fares.
func processMetrics(s scrape, c *cluster.Cluster) {
	away, all := c.Incidents.Away(), []string{driver.MetastoreAnswers, driver.MetastoreSpace}
	for _, name := range c.StoreNames() {
		all = append(all, string(name), driver.WritesTo(string(name)))
	}
	slices.Sort(all)
	for _, what := range slices.Compact(all) { // A bucket may be called etcd.
		var isAway float64
		if slices.Contains(away, what) {
			isAway = 1
		}
		s.gauge("nova_outage", "1 while a store or the metastore is unavailable to this process, or the metastore is full", isAway, "of", what)
	}
	for star, count := range c.Replications.Counts() {
		s.gauge("nova_star_replicas", "buckets to which the server writes each shared object", float64(count.Have), "star", star)
		s.gauge("nova_star_replicas_configured", "buckets to which the server writes each shared object when all answer", float64(count.Configured), "star", star)
	}
	if c.Journal != nil {
		stats := c.Journal.Stats()
		s.counter("nova_journal_turns_total", "turns of machines that were recorded", stats.Turns)
		s.counter("nova_journal_dropped_total", "journal entries that were dropped because the writer fell behind", stats.Dropped)
		s.counter("nova_journal_bytes_total", "bytes written to the journal", stats.Bytes)
	}
}

// backupMetrics lack the age while no store answers.
func backupMetrics(s scrape, c *cluster.Cluster) {
	s.gauge("nova_backup_interval_seconds", "the setting --backup-every", seconds(c.Dials.BackupEvery))
	age := math.Inf(1)
	if all, missing := c.Gate.Backups(context.Background()); len(all) > 0 {
		age = seconds(max(cluster.WallClock()-all[0].Began, 0))
	} else if !missing {
		return
	}
	s.gauge("nova_backup_age_seconds", "time since the newest whole backup of the metastore began; infinite without one", age)
}

// damageMetrics are reported while the metastore answers.
func damageMetrics(s scrape, c *cluster.Cluster) {
	if slices.Contains(c.Incidents.Away(), driver.MetastoreAnswers) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
	defer cancel()
	if records, copies, err := admin.CountDamage(ctx, c.Metadata); err == nil {
		s.gauge("nova_damage_records", "parts of shared objects, and compacted objects, with records that have no intact copy and are not given up: the same in every auditor", float64(records))
		s.gauge("nova_damage_copies", "shared objects and objects of backups or the change log whose copy in some store is missing or damaged: the same in every auditor", float64(copies))
	}
	if found, err := admin.RecordedViolations(ctx, c.Metadata); err == nil {
		s.gauge("nova_invariant_violations", "violations of the invariants that the last nova verify --report has found: the same in every auditor", float64(found.Count))
	}
	scrubMetrics(ctx, s, c)
	erasureMetrics(ctx, s, c)
}

// copiesReadEvery bounds the requests that scrapes send to a bucket for the history of its copies.
const copiesReadEvery = time.Minute

// copyHistory is what the home says of nova backup copy.
type copyHistory struct {
	buckets *cluster.Buckets
	last    atomic.Pointer[copyReading]
}

type copyReading struct {
	mirror.History
	at time.Time
}

// report adds nothing until the home has answered.
func (h *copyHistory) report(s scrape) {
	if last := h.last.Load(); last == nil || !h.buckets.Endpoint.About().Networked || time.Since(last.at) >= copiesReadEvery {
		h.read()
	}
	known := h.last.Load()
	if known == nil {
		return
	}
	age := math.Inf(1)
	if newest := known.Newest(); newest.To != "" {
		age = seconds(max(cluster.WallClock()-newest.Began, 0))
	}
	s.gauge("nova_backup_copy_age_seconds", "time since the newest whole nova backup copy began; infinite without one", age)
	s.gauge("nova_backup_copy_failures", "targets to which the last nova backup copy has failed", float64(len(known.Failures)))
}

// read keeps the last reading if the home does not answer.
func (h *copyHistory) read() {
	home := h.buckets.Bucket(h.buckets.Identity().Home()).Store
	if home == nil || slices.Contains(h.buckets.Incidents.Away(), string(home.Name())) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if history, err := mirror.ReadHistory(ctx, home); err == nil {
		h.last.Store(&copyReading{history, time.Now()})
	}
}
