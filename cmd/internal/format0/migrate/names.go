package migrate

import (
	"context"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/format0"
)

// renamedSuffix follows the name of a copy whose own name is in use.
const renamedSuffix = ".format0"

// nameStreams makes the copies visible. The old names are gone by now: they may have the same keys.
func (m *migration) nameStreams(ctx context.Context) error {
	return m.rows.Each(ctx, keys.Stream(m.plan.Base+1), keys.Stream(m.plan.Base+m.plan.Last+1), func(row core.Row) error {
		id, err := keys.ParseStream(row.Key)
		if err != nil {
			return err
		}
		s, err := format.DecodeStream(row.Val)
		if err != nil {
			return err
		}
		basin, err := m.basinFor(ctx, s)
		if err != nil {
			return err
		}
		for {
			free, err := m.freeName(ctx, id, s)
			if err != nil {
				return err
			}
			if free {
				return m.commit(ctx, core.Put(row.Key, s.Encode()), core.Put(keys.Basin(s.Bucket), basin.Encode()),
					core.Put(keys.Name(s.Bucket, s.Name), format.Name{ID: id, Birth: s.Birth}.Encode()))
			}
			taken := address(s)
			s.Name = format0.Stream(s.Name + renamedSuffix)
			m.report("%q is the name of another stream: the stream of format 0 becomes %q", taken, address(s))
		}
	})
}

// freeName reports whether a copy can have its name. A later release showed no old streams, so its
// user may have created them again. Such a stream gives way if no star has ever opened it.
func (m *migration) freeName(ctx context.Context, id uint64, s format.Stream) (bool, error) {
	row, err := m.rows.Get(ctx, keys.Name(s.Bucket, s.Name))
	if err != nil || row.Rev == 0 {
		return true, err
	}
	holder, err := format.DecodeName(row.Val)
	if err != nil || holder.ID > m.plan.Base {
		return holder.ID == id, err
	}
	if writer, err := m.rows.Get(ctx, keys.Writer(holder.ID)); err != nil || writer.Rev != 0 {
		return false, err
	}
	m.report("%q replaces an empty stream of the same name", address(s))
	return true, m.session.Delete(ctx, holder.ID)
}

// basinFor returns the row of a copy's basin. An unfinished deletion of that basin is called off:
// it would take the copy along.
func (m *migration) basinFor(ctx context.Context, s format.Stream) (format.Basin, error) {
	row, err := m.rows.Get(ctx, keys.Basin(s.Bucket))
	if err != nil || row.Rev == 0 {
		return format.Basin{Config: "{}", Birth: s.Birth}, err
	}
	basin, err := format.DecodeBasin(row.Val)
	if basin.DeletedAt != 0 {
		m.report("the deletion of basin %q is called off: it holds streams of format 0", s.Bucket)
		basin.DeletedAt = 0
	}
	return basin, err
}
