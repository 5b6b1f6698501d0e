// Package client calls the servers of a cluster through the S2 API (package s2). After a failure it retries where
// that is safe: it tries the next server, and continues from where it was interrupted.
//
//	c, err := client.New("http://a:7070,http://b:7070", client.Token(t))
//	s := c.Stream("nova-default", "logs")
//
//	ack, err := s.Append(ctx, client.Batch{Records: records, Match: client.At(7)})
//
//	w := s.Writer(ctx) // for many records
//	err = w.Add(client.Text("hello"))
//	err = w.Close()
//
//	for r, err := range s.Read(ctx, client.From(0), client.Follow()) { … }
//
// Client.Work processes the new records of many streams, and keeps its positions in a file.
//
// An append whose answer was lost may be in the stream. With an expected sequence number it can
// be sent again: it is never in twice. Without one the error is ErrUndecided.
package client
