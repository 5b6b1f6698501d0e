package script

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"nova/core"
	"nova/core/admin"
	"nova/core/serve"
)

// command runs one command.
func (s *Script) command(cmd string, args []string, lines []string) error {
	switch cmd {
	case "scene":
		return s.scene(args)
	case "setup":
		return s.setup(lines)
	case "always":
		return s.setStandingRule(strings.Join(args, " "))
	}
	rs, err := rules(lines)
	if err != nil {
		return err
	}
	w := split(args)
	err = s.clientVerb(cmd, &w, rs)
	if errors.Is(err, errNoCommand) {
		err = s.doByHand(cmd, &w)
	}
	if err != nil {
		return err
	}
	return w.rest()
}

var errNoCommand = errors.New("no such command")

// setup runs commands without printing anything of them.
func (s *Script) setup(lines []string) error {
	s.silent = true
	defer func() { s.silent, s.said = false, s.now }()
	for _, l := range lines {
		f := strings.Fields(l)
		if len(f) == 0 {
			continue
		}
		if err := s.command(f[0], f[1:], nil); err != nil {
			return fmt.Errorf("%s: %w", l, err)
		}
		if s.err != nil {
			return fmt.Errorf("%s: %w", l, s.err)
		}
	}
	return nil
}

// setStandingRule sets or lifts a rule for all processes.
func (s *Script) setStandingRule(line string) error {
	if line == "off" {
		s.requireStrikes(s.always)
		s.always = nil
		return nil
	}
	r, err := parseRule(line)
	if err != nil {
		return err
	}
	r.all = true
	s.always = append(s.always, r)
	return nil
}

// clientVerb runs a request of a client.
func (s *Script) clientVerb(cmd string, w *words, rs []*rule) error {
	if cmd == "star" || cmd == "delete" {
		clock, err := w.time("clock")
		if err != nil {
			return err
		}
		s.skew = clock
		defer func() { s.skew = 0 }()
	}
	switch cmd {
	case "star":
		return s.star(w.at(0), classOf(w.flag("express")), rs)
	case "create":
		age, err := w.time("age")
		if err != nil {
			return err
		}
		spec := serve.Spec{Class: classOf(w.flag("express")), MaxAge: age}
		if !w.flag("unclaimed") {
			spec.Leader = s.leader(spec.Class)
		}
		return s.create(w.at(0), spec, rs)
	case "open":
		st, err := s.stream(w.at(1))
		if err != nil {
			return err
		}
		return s.open(w.at(0), st, rs)
	case "append":
		dated, err := w.time("dated")
		if err != nil {
			return err
		}
		return s.append(w.at(0), w.plain[min(1, len(w.plain)):], dated, rs)
	case "close":
		return s.close(w.at(0), rs)
	case "trim":
		to, err := strconv.ParseUint(w.at(1), 10, 64)
		if err != nil {
			return err
		}
		return s.trim(w.at(0), to, rs)
	case "policy":
		age, err := parseSpan(w.at(1))
		if err != nil {
			return err
		}
		return s.policy(w.at(0), age, rs)
	case "delete":
		return s.delete(w.at(0), rs)
	case "read":
		from, err := w.number("from", 0)
		if err != nil {
			return err
		}
		return s.plan(w.at(0), w.at(1), uint64(from), rs)
	case "fetch":
		return s.fetch(w.at(0), rs)
	case "verify":
		return s.verify()
	case "run", "start", "drain":
		return s.auditVerb(cmd, w, rs)
	case "round":
		s.runRound()
		return nil
	case "converge":
		return s.converge()
	case "still":
		n, err := w.number("passes", 50)
		if err != nil {
			return err
		}
		return s.runStill(n)
	case "decommission":
		return s.decommission(admin.Order{Force: w.flag("force"), CoolDown: w.flag("cool-down"), Star: w.at(0)}, rs)
	case "accept":
		return s.accept(w.at(0), rs)
	case "go":
		return s.wake(w.plain, rs)
	}
	if len(rs) > 0 {
		return fmt.Errorf("%s takes no rules", cmd)
	}
	return errNoCommand
}

func classOf(express bool) core.Class {
	if express {
		return core.Express
	}
	return core.Standard
}

// auditVerb runs or starts one pass of a duty.
func (s *Script) auditVerb(cmd string, w *words, rs []*rule) error {
	q, err := queueOf(w.at(0))
	if err != nil {
		return err
	}
	skew, err := w.time("clock")
	if err != nil {
		return err
	}
	name := w.text("as")
	if cmd == "drain" {
		return s.drain(q, name, skew, rs)
	}
	p, err := s.startPass(q, name, skew)
	if err != nil {
		return err
	}
	if cmd == "start" {
		p.asleep = true
		return nil
	}
	s.run(rs, p)
	s.reportEnd(p, rs)
	s.printWhereItStands(p)
	return nil
}
