package sim

import (
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
)

const (
	// fewFields is the most fields of a struct whose zero numbers are shown too.
	fewFields = 3
	// mostListed is how many items of a list are shown.
	mostListed = 48
)

// Describe returns a value in words, for a message: "(next 7, max age 500, deleted)". It leaves out the fields that
// are not set. The words are in brackets, so they do not count when failures are compared.
func Describe[T any](value T) string { return describe(reflect.ValueOf(&value).Elem()) }

// DescribeWithType is Describe with the name of a struct's type: "settle marker (attempts 2)".
func DescribeWithType[T any](value T) string {
	if t := reflect.TypeFor[T](); t.Kind() == reflect.Struct {
		return nameInWords(t.Name()) + " " + Describe(value)
	}
	return Describe(value)
}

func describe(v reflect.Value) string {
	if v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		if v.IsNil() {
			return "none"
		}
		return describe(v.Elem())
	}
	if v.CanInterface() {
		if s, ok := reflect.TypeAssert[fmt.Stringer](v); ok {
			return s.String()
		}
	}
	switch v.Kind() {
	case reflect.Struct:
		if fields := describeFields(v); fields != nil {
			return "(" + strings.Join(fields, ", ") + ")"
		}
		return "(nothing)"
	case reflect.Slice, reflect.Array:
		var items []string
		for i := range min(v.Len(), mostListed) {
			items = append(items, describe(v.Index(i)))
		}
		if v.Len() > mostListed {
			items = append(items, fmt.Sprint("and ", v.Len()-mostListed, " more"))
		}
		return "[" + strings.Join(items, ", ") + "]"
	case reflect.String:
		if s := v.String(); s == "" || strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return strconv.Quote(s)
		}
	default:
	}
	return fmt.Sprint(v)
}

// describeFields names a flag that is set by its name alone, and takes embedded fields for the struct's own.
func describeFields(v reflect.Value) (fields []string) {
	for field, value := range v.Fields() {
		keepsZero := v.NumField() <= fewFields && (value.CanInt() || value.CanUint())
		switch {
		case value.IsZero() && !keepsZero:
		case field.Anonymous && value.Kind() == reflect.Struct:
			fields = append(fields, describeFields(value)...)
		case value.Kind() == reflect.Bool:
			fields = append(fields, nameInWords(field.Name))
		default:
			fields = append(fields, nameInWords(field.Name)+" "+describe(value))
		}
	}
	return fields
}

var wordBoundary = regexp.MustCompile(`([a-z\d])([A-Z])`)

func nameInWords(name string) string {
	return strings.ToLower(wordBoundary.ReplaceAllString(name, "$1 $2"))
}
