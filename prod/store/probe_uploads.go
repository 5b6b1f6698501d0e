package store

import (
	"errors"
	"fmt"
	"io"

	"nova/core"
)

func (p *probe) upload(o core.Obj) (string, error) {
	r, err := p.do(core.CreateUpload(o, p.soon()), "")
	if err := explain(r, err, core.OK, "creating an upload"); err != nil {
		return "", err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ups = append(p.ups, core.Abort(o, r.Val))
	return r.Val, nil
}

func (p *probe) part(o core.Obj, up string) ([]string, error) {
	r, err := p.do(core.UploadPart(o, up, 1, nil, p.soon()), probeBody)
	digest := newPartDigest()
	_, _ = io.WriteString(digest, probeBody) // A hash never fails.
	p.s.checkParts.Store(isUnprotected(p.s.e.url) && digest.matches(r.Val))
	return []string{r.Val}, explain(r, err, core.OK, "uploading a part")
}

func (p *probe) completeOnce() error {
	o := p.obj("upload")
	for i, o2 := range []core.Outcome{core.OK, core.Exists} {
		up, err := p.upload(o)
		if err != nil {
			return err
		}
		parts, err := p.part(o, up)
		if err != nil {
			return err
		}
		r, err := p.do(core.Complete(o, up, parts, p.soon()), "")
		if err := explain(r, err, o2, fmt.Sprintf("complete number %d of a key", i+1)); err != nil {
			return err
		}
	}
	return nil
}

func (p *probe) listsUploads() error {
	o := p.obj("unfinished")
	up, err := p.upload(o)
	if err != nil {
		return err
	}
	r, err := p.do(core.ListUploads(o), "")
	if err := explain(r, err, core.OK, "listing a key's uploads"); err != nil {
		return err
	}
	for _, it := range r.Items {
		if it.Upload == up {
			return nil
		}
	}
	return lacksf("an unfinished upload is in no listing of its key")
}

// ofUploads marks the refusals of a check with ErrUploads.
func ofUploads(run func(*probe) error) func(*probe) error {
	return func(p *probe) error {
		err := run(p)
		if errors.Is(err, ErrAbility) {
			return fmt.Errorf("%w; %w", err, ErrUploads)
		}
		return err
	}
}
