package transfer

import (
	"context"
	"errors"
	"fmt"

	"nova/prod/client"
	"nova/prod/s2"
)

// streamCopy copies one stream, up to the tail that it had at the beginning:
//
//  1. Create the target, or compare its records with the source's. A target that differs is not changed.
//  2. Have it accept any timestamp, and postpone its delete-on-empty.
//  3. Append the missing records, and skip the numbers of those that are gone.
//  4. Give it the source's configuration, as far as Copier.Retention allows.
type streamCopy struct {
	*Copier
	from, to       Name
	source, target *client.Stream
	targetClient   *client.Client
	targetBasin    *s2.BasinConfig // nil: it is not known
	encrypted      bool
	alone          bool // the user has named this stream

	end          s2.Position     // of the source
	next         uint64          // the target's tail
	config       s2.StreamConfig // the target's
	final        s2.StreamConfig // what that will be
	hasRecords   bool            // the target has some of the source's
	lost         lostRecords     // at the source
	ownsDeletion bool            // its delete-on-empty is not the source's
	retimed      bool            // the target has changed a timestamp
	untouchable  bool            // the target exists, and is not an unfinished recovery's
	tokenUnknown bool            // the last fence may be among the records that are gone
}

// attempts bounds how often a copy begins again, after an append whose fate is not known or a late
// request of a copy that was killed.
const attempts = 4

// run returns only an error that ends the copies of all streams.
func (s *streamCopy) run(ctx context.Context) error {
	err := s.attempt(ctx)
	for try := 1; try < attempts && (errors.Is(err, client.ErrUndecided) || errors.As(err, new(*client.Moved)) || s2.HasCode(err, s2.CodeExists)); try++ {
		lost := s.lost
		err = s.attempt(ctx)
		if lost.count > s.lost.count { // This attempt need not have compared those records.
			s.lost = lost
		}
	}
	if s.retimed {
		s.problem(s.from, "the target has changed the timestamps of some records")
	}
	if s.lost.count > 0 {
		s.reportLost()
	}
	if s.tokenUnknown {
		s.problem(s.from, "if it has a fencing token, that is not kept: some of its records are gone, and only an access token that may append at the source can ask for it")
	}
	switch {
	case endsAll(ctx, err):
		return fmt.Errorf("%s: %w", s.from, err)
	case errors.Is(err, errShort): // The recovery has warned of the cause.
	case s.recovers() && isClosed(err):
		s.refused.Add(1)
		s.problem(s.from, "not copied: %v. Choose another name, or resume that one as nova status says", err)
	case s2.HasCode(err, s2.CodeDecryptionFailed):
		s.needsKey.Store(true)
		s.problem(s.from, "copied only below number %d: run the command again with the key of that record", s.next)
	case err != nil:
		if s.problem(s.from, "not copied: %v", err); errors.Is(err, errRefused) {
			s.refused.Add(1)
		}
	default:
		s.Progress.Streams.Add(1)
	}
	return nil
}

func (s *streamCopy) attempt(ctx context.Context) error {
	if s.encrypted && !s.HasKey {
		s.needsKey.Store(true)
		return errors.New("it is encrypted: give its key with --encryption-key-file")
	}
	final, err := s.source.Config(ctx) // First, because asking for the tail may create a deleted stream again.
	if err == nil {
		s.end, err = s.source.Tail(ctx)
	}
	if err != nil {
		return atSource(err)
	}
	s.final, s.lost, s.ownsDeletion = final.Over(s2.DefaultStreamConfig()), lostRecords{}, false
	if err := s.openTarget(ctx); err != nil || s.untouchable {
		return err
	}
	if !s.recovers() {
		s.chooseRetention()
	}
	if s.next < s.end.SeqNum {
		if err := s.configure(ctx, s.meanwhile); err != nil {
			return err
		}
		if err := s.appendMissing(ctx); err != nil {
			return err
		}
	}
	if s.endsUnknown || s.lost.count > 0 && s.stopsAtLoss() {
		return errShort
	}
	if s.recovers() {
		s.opened.Store(s.to, true)
	}
	return s.configure(ctx, func() s2.StreamConfig { return s.final })
}

// errShort leaves the result of a recovery closed.
var errShort = errors.New("the stream may lack records")

// reserve creates the closed result of a recovery, so that no producer takes its name while other streams are copied.
// It returns only an error that ends the copies of all streams: run meets any other again.
func (s *streamCopy) reserve(ctx context.Context) error {
	_, err := s.target.Config(ctx)
	if s2.HasCode(err, s2.CodeStreamNotFound) {
		final, errSource := s.source.Config(ctx)
		cipher, errCipher := s.chooseCipher(ctx)
		s.final, err = final.Over(s2.DefaultStreamConfig()), errors.Join(errSource, errCipher)
		if err == nil {
			_, err = s.create(ctx, cipher)
		}
	}
	if endsAll(ctx, err) {
		return fmt.Errorf("%s: %w", s.from, atTarget(err))
	}
	return nil
}

// openTarget sets s.next and s.config.
func (s *streamCopy) openTarget(ctx context.Context) error {
	config, err := s.target.Config(ctx)
	if s2.HasCode(err, s2.CodeStreamNotFound) {
		var cipher string
		if cipher, err = s.chooseCipher(ctx); err != nil {
			return err
		}
		if config, err = s.create(ctx, cipher); err == nil && !s.HasKey {
			s.next, s.config = 0, config.Over(s2.DefaultStreamConfig())
			return nil
		}
	}
	s.untouchable = err == nil && s.recovers() && !isUnfinished(config)
	if err == nil && s.HasKey && !s.untouchable { // Without a key an encrypted target refuses the records by itself.
		var info s2.StreamInfo
		if info, err = describe(ctx, s.targetClient, s.to); err == nil {
			err = s.checkCipher(info.Cipher)
		}
	}
	var tail s2.Position
	if err == nil {
		tail, err = s.target.Tail(ctx)
	}
	if err != nil {
		return atTarget(err)
	}
	s.next, s.config = tail.SeqNum, config.Over(s2.DefaultStreamConfig())
	switch {
	case s.untouchable && tail.SeqNum < s.end.SeqNum:
		return refusal("%s exists and ends at %d, before the %d of that time", s.to, tail.SeqNum, s.end.SeqNum)
	case s.untouchable || s.recovers() && tail.SeqNum > s.end.SeqNum: // It may have all those records, and newer ones.
		s.untouchable, tail = true, s.end
	}
	return s.compare(ctx, tail)
}

// chooseCipher returns the s2.CreateStream.Cipher of a new target.
func (s *streamCopy) chooseCipher(ctx context.Context) (string, error) {
	if s.targetBasin == nil {
		return "", nil
	}
	switch differs := s.checkCipher(s.targetBasin.StreamCipher); {
	case differs == nil || !s.mayKeepCiphers(ctx, s.from, s.targetClient, s.targetBasin):
		return "", differs
	case s.encrypted:
		return s2.AES256GCM, nil
	}
	s.note(s.to, "it is plain, as its original is, although its basin encrypts new streams")
	return s2.NoCipher, nil
}

func (s *streamCopy) checkCipher(ofTarget *string) error {
	switch {
	case s.encrypted && ofTarget == nil:
		return errors.New("it is encrypted, and its copy would not be: copy it to a new stream in a basin with a cipher")
	case !s.encrypted && ofTarget != nil:
		return errors.New("it is plain, and its copy would be encrypted: copy it to a new stream in a basin without a cipher")
	}
	return nil
}
