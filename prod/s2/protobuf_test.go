package s2

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"pgregory.net/rapid"
)

// unhex is bytes from hexadecimal text with blanks.
func unhex(s string) []byte {
	b, err := hex.DecodeString(strings.Join(strings.Fields(s), ""))
	if err != nil {
		panic(err)
	}
	return b
}

func text(s string) []byte { return []byte(s) }

// Messages written by hand from the schema.
var (
	goldenInput = AppendInput{
		Records: []AppendRecord{
			{Timestamp: new(uint64(0)), Record: Record{Headers: []Header{{text("a"), text("b")}}, Body: text("hi")}},
			{Record: Record{Body: text("!")}},
		},
		MatchSeqNum:  new(uint64(300)),
		FencingToken: new(""),
	}
	goldenInputProto = unhex(`0a 0e  08 00  12 06 0a 01 61 12 01 62  1a 02 68 69
		0a 03  1a 01 21
		10 ac 02
		1a 00`)

	goldenAck      = AppendAck{Start: Position{0, 7}, End: Position{2, 8}, Tail: Position{300, 9}}
	goldenAckProto = unhex(`0a 02 10 07  12 04 08 02 10 08  1a 05 08 ac 02 10 09`)

	goldenBatch = ReadBatch{
		Records: []SequencedRecord{
			{Position{0, 7}, Record{Body: text("hi")}},
			{Position{1, 8}, Record{Headers: []Header{{nil, text("fence")}}}},
		},
		Tail: &Position{},
	}
	goldenBatchProto = unhex(`0a 06  10 07  22 02 68 69
		0a 0d  08 01  10 08  1a 07 12 05 66 65 6e 63 65
		12 00`)
)

func TestMessagesAsTheSchemaHasThem(t *testing.T) {
	protobuf := Encoding{Media: Protobuf}
	if got := goldenInput.EncodeProto(); !cmp.Equal(got, goldenInputProto) {
		t.Errorf("the batch to append is % x", got)
	}
	if got, err := DecodeAppendInput(goldenInputProto, protobuf); err != nil || !cmp.Equal(got, goldenInput) {
		t.Errorf("the batch to append came back otherwise: %v\n%s", err, cmp.Diff(goldenInput, got))
	}
	if got := goldenAck.Encode(protobuf); !cmp.Equal(got, goldenAckProto) {
		t.Errorf("the acknowledgement is % x", got)
	}
	if got, err := DecodeAppendAck(goldenAckProto); err != nil || got != goldenAck {
		t.Errorf("the acknowledgement came back as %v, %v", got, err)
	}
	if got := goldenBatch.Encode(protobuf); !cmp.Equal(got, goldenBatchProto) {
		t.Errorf("the batch is % x", got)
	}
	if got, err := DecodeReadBatch(goldenBatchProto); err != nil || !cmp.Equal(got, goldenBatch) {
		t.Errorf("the batch came back otherwise: %v\n%s", err, cmp.Diff(goldenBatch, got))
	}
}

// schema is S2's, in short: each message's fields from number 1 on. "?" is an
// optional field, "*" a repeated one.
var schema = map[string]string{
	"StreamPosition":  "uint64 uint64",
	"Header":          "bytes bytes",
	"AppendRecord":    "?uint64 *Header bytes",
	"AppendInput":     "*AppendRecord ?uint64 ?string",
	"AppendAck":       "StreamPosition StreamPosition StreamPosition",
	"SequencedRecord": "uint64 uint64 *Header bytes",
	"ReadBatch":       "*SequencedRecord ?StreamPosition",
}

// schemaMessage finds a message of the schema as the protobuf library has it.
func schemaMessage(t *testing.T, name string) protoreflect.MessageDescriptor {
	types := map[string]descriptorpb.FieldDescriptorProto_Type{
		"uint64": descriptorpb.FieldDescriptorProto_TYPE_UINT64, "bytes": descriptorpb.FieldDescriptorProto_TYPE_BYTES, "string": descriptorpb.FieldDescriptorProto_TYPE_STRING,
	}
	file := &descriptorpb.FileDescriptorProto{Name: new("s2.proto"), Package: new("s2.v1"), Syntax: new("proto3")}
	for message, fields := range schema {
		m := &descriptorpb.DescriptorProto{Name: &message}
		for i, field := range strings.Fields(fields) {
			typ := strings.Trim(field, "?*")
			f := &descriptorpb.FieldDescriptorProto{Name: new("f" + string(rune('1'+i))), Number: new(int32(i + 1)), Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum()}
			if kind, ok := types[typ]; ok {
				f.Type = &kind
			} else {
				f.Type, f.TypeName = descriptorpb.FieldDescriptorProto_TYPE_MESSAGE.Enum(), new(".s2.v1."+typ)
			}
			switch field[0] {
			case '*':
				f.Label = descriptorpb.FieldDescriptorProto_LABEL_REPEATED.Enum()
			case '?':
				f.Proto3Optional, f.OneofIndex = new(true), new(int32(len(m.OneofDecl)))
				m.OneofDecl = append(m.OneofDecl, &descriptorpb.OneofDescriptorProto{Name: new("_" + *f.Name)})
			}
			m.Field = append(m.Field, f)
		}
		file.MessageType = append(file.MessageType, m)
	}
	d, err := protodesc.NewFile(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	return d.Messages().ByName(protoreflect.Name(name))
}

// The protobuf library reads each message without anything unknown in it, and
// writes the same bytes.
func TestTheProtobufLibraryAgrees(t *testing.T) {
	input, ack, batch := schemaMessage(t, "AppendInput"), schemaMessage(t, "AppendAck"), schemaMessage(t, "ReadBatch")
	rapid.Check(t, func(t *rapid.T) {
		in, a, b := drawInput(t), drawAck(t), drawBatch(t)
		for _, c := range []struct {
			d       protoreflect.MessageDescriptor
			message []byte
		}{{input, in.EncodeProto()}, {ack, a.encodeProto()}, {batch, b.Raw().appendProto([]byte{})}} {
			m := dynamicpb.NewMessage(c.d)
			if err := (proto.UnmarshalOptions{}).Unmarshal(c.message, m); err != nil {
				t.Fatalf("%s: the library does not read % x: %v", c.d.Name(), c.message, err)
			}
			again, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
			if err != nil || !cmp.Equal(again, c.message) {
				t.Fatalf("%s: the library writes % x, not % x (%v)", c.d.Name(), again, c.message, err)
			}
		}
		if got, err := DecodeAppendInput(in.EncodeProto(), Encoding{Media: Session}); err != nil || !cmp.Equal(got, in) {
			t.Fatalf("%v\n%s", err, cmp.Diff(in, got))
		}
		if got, err := DecodeReadBatch(b.Encode(Encoding{Media: Protobuf})); err != nil || !cmp.Equal(got, b) {
			t.Fatalf("%v\n%s", err, cmp.Diff(b, got))
		}
		if got, err := DecodeAppendAck(a.encodeProto()); err != nil || got != a {
			t.Fatalf("%v instead of %v: %v", got, a, err)
		}
	})
}

func TestBadMessagesAreRefused(t *testing.T) {
	for _, c := range []struct{ name, message, code string }{
		{"a tag that never ends", "ff ff ff", "bad_proto"},
		{"a record beyond the message", "0a 05 1a", "bad_proto"},
		{"field 0", "00 00", "bad_proto"},
		{"the condition as bytes", "0a 00 12 01 61", "bad_proto"},
		{"a header that is a number", "0a 02 10 01", "bad_proto"},
		{"a token that is no text", "0a 00 1a 01 ff", "bad_proto"},
		{"no record", "", "invalid"},
		{"records without end", strings.Repeat("0a 00 ", 100_000) + "ff", "invalid"},
	} {
		_, err := DecodeAppendInput(unhex(c.message), Encoding{Media: Protobuf})
		wantCode(t, c.name, err, Code(c.code))
	}
	newer := append(unhex("28 01  32 01 00  3d 00 00 00 00"), goldenInputProto...)
	if got, err := DecodeAppendInput(newer, Encoding{Media: Protobuf}); err != nil || !cmp.Equal(got, goldenInput) {
		t.Errorf("with fields of a newer schema: %v, %v", got, err)
	}
}

func FuzzDecodeProto(f *testing.F) {
	for _, seed := range [][]byte{goldenInputProto, goldenAckProto, goldenBatchProto} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		if in, err := DecodeAppendInput(message, Encoding{Media: Protobuf}); err == nil {
			if again, err := DecodeAppendInput(in.EncodeProto(), Encoding{Media: Protobuf}); err != nil || !cmp.Equal(in, again, emptyIsNil) {
				t.Errorf("%v\n%s", err, cmp.Diff(in, again))
			}
		}
		if b, err := DecodeReadBatch(message); err == nil {
			if again, err := DecodeReadBatch(b.Encode(Encoding{Media: Protobuf})); err != nil || !cmp.Equal(b, again, emptyIsNil) {
				t.Errorf("%v\n%s", err, cmp.Diff(b, again))
			}
		}
		if a, err := DecodeAppendAck(message); err == nil {
			if again, err := DecodeAppendAck(a.encodeProto()); err != nil || again != a {
				t.Errorf("%v came back as %v: %v", a, again, err)
			}
		}
	})
}
