package format

import "nova/core"

// LogObject is the value of an object of the change log.
type LogObject struct {
	Copies []core.Row // of the rows that have changed, ascending; immutable
	// At is a time after those changes were made, and before this object let anybody act on them. It is 0
	// without copies, and in the objects of releases up to 0.6.
	At core.Ms
	// Earlier names the objects that hold the changes before these, directly or by naming others. It is immutable.
	Earlier []LogName
}

// LogName names an object of the change log that holds a change.
type LogName struct {
	Key string
	At  core.Ms // its LogObject.At; 0: that is not known
}

// Encode is the value of the object.
func (o LogObject) Encode() string {
	w := beginValue(tagLogObject, roomOfRows(o.Copies)+10+56*len(o.Earlier))
	w.rows(o.Copies)
	w.ms(o.At)
	w.size(int64(len(o.Earlier)))
	for _, name := range o.Earlier {
		w.text(name.Key)
		w.ms(name.At)
	}
	return w.end()
}

// DecodeLogObject is the inverse of LogObject.Encode. It also reads the objects of formats 2 and 3.
func DecodeLogObject(v string) (LogObject, error) {
	if !isLogObject(v) {
		return decodeUnlinkedLog(v)
	}
	r := openValue(tagLogObject, v)
	o := LogObject{Copies: r.rows(), At: r.ms()}
	for range r.count(2) {
		o.Earlier = append(o.Earlier, LogName{Key: r.text(), At: r.ms()})
	}
	if err := r.finish(); err != nil {
		return LogObject{}, err
	}
	return o, nil
}

func isLogObject(v string) bool { return len(v) > 1 && tag(v[1]) == tagLogObject }

// decodeUnlinkedLog reads a log object from before format 4. It is a list of rows, of which the last may have
// the key "time", and the time as its revision.
func decodeUnlinkedLog(v string) (LogObject, error) {
	rows, err := DecodeRows(v)
	if err != nil {
		return LogObject{}, err
	}
	if last := len(rows) - 1; last >= 0 && rows[last].Key == "time" {
		return LogObject{Copies: rows[:last], At: core.Ms(rows[last].Rev)}, nil
	}
	return LogObject{Copies: rows}, nil
}
