package hostile

import (
	"encoding/binary"
	"fmt"
	"iter"
	"reflect"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// frameLimit is the largest allowed frame from a client, in bytes, except for Produce requests.
const frameLimit = 1 << 20

// maxElements is the largest number of elements that the broker accepts in one request.
const maxElements = 50_000

// naming selects the strings in a large frame.
type naming int

const (
	empty    naming = iota // empty strings, for the smallest possible elements
	distinct               // short names that are unique and unknown to the broker
	existing               // the test's existing topic or broker, repeated
	tagged                 // empty strings, and an unknown tagged field in each structure
	namings
)

func (n naming) String() string { return [...]string{"empty", "distinct", "existing", "tagged"}[n] }

// A largeFrame is a request with one array that is filled up to a limit.
type largeFrame struct {
	name  string
	bytes []byte // including the size in front
	taken bool   // the broker accepts this number of elements
}

// largeFrames returns large frames for one version of a request. Each frame fills another array
// of the request, including nested arrays. There is one frame with as many elements as the
// broker accepts, and one with as many as fit into a frame. Unless the test is thorough, only empty
// elements fill that frame, and the others just pass the limit. The frames are generated from the
// request's structure.
func largeFrames(key, version int16, topic string) iter.Seq[largeFrame] {
	return func(yield func(largeFrame) bool) {
		req := kmsg.RequestForKey(key)
		if req == nil {
			return
		}
		req.SetVersion(version)
		for _, path := range arrays(reflect.TypeOf(req).Elem(), nil) {
			for n := range namings {
				if n == tagged && !req.IsFlexible() {
					continue
				}
				g := generator{key: key, version: version, naming: n, topic: topic}
				full := g.room(path)
				if full == 0 {
					continue // this version has no such array, or its elements take no space
				}
				name := fmt.Sprintf("%s v%d %s %v", kmsg.NameForKey(key), version, pathName(reflect.TypeOf(req).Elem(), path), n)
				if !yield(largeFrame{name, g.encode(path, min(full, maxElements-1000)), true}) {
					return
				}
				if !thorough && n != empty {
					full = min(full, maxElements+1000)
				}
				if full > maxElements && !yield(largeFrame{name + ", too many", g.encode(path, full), false}) {
					return
				}
			}
		}
	}
}

// arrays returns the array fields of a type, as paths of field indexes.
func arrays(t reflect.Type, above []int) (paths [][]int) {
	for i := range t.NumField() {
		f := t.Field(i)
		path := append(append([]int{}, above...), i)
		element := f.Type
		if element.Kind() == reflect.Slice {
			if element = element.Elem(); element.Kind() == reflect.Uint8 {
				continue // a byte string has no elements to decode
			}
			paths = append(paths, path)
		}
		if element.Kind() == reflect.Struct && f.Name != "UnknownTags" {
			paths = append(paths, arrays(element, path)...)
		}
	}
	return paths
}

func pathName(t reflect.Type, path []int) (name string) {
	for _, i := range path {
		if t.Kind() == reflect.Slice {
			t = t.Elem()
		}
		name += "." + t.Field(i).Name
		t = t.Field(i).Type
	}
	return name[1:]
}

type generator struct {
	key, version int16
	naming       naming
	topic        string
	names        int // number of generated names
}

// room returns how many elements of the array at path fit into a frame.
func (g *generator) room(path []int) int {
	size := func(n int) int { return len(g.encode(path, n)) }
	one, many := size(1), size(1001)
	each := (many - one) / 1000
	if each == 0 {
		return 0
	}
	// Later names and varints are longer, so reserve 1% for them.
	return (frameLimit - one) / (each + 1) * 99 / 100
}

func (g *generator) encode(path []int, n int) []byte {
	g.names = 0
	req := kmsg.RequestForKey(g.key)
	req.SetVersion(g.version)
	v := reflect.ValueOf(req).Elem()
	g.set(v, path, n)
	v.FieldByName("Version").SetInt(int64(g.version))
	if f := v.FieldByName("ValidateOnly"); f.IsValid() {
		f.SetBool(true) // this test must not create or change anything
	}
	return frame(req)
}

// set fills the fields of a structure. The array at path gets n elements. The arrays that
// contain it get one element.
func (g *generator) set(v reflect.Value, path []int, n int) {
	if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
	for i, name := range fieldNames(v.Type()) {
		f := v.Field(i)
		switch {
		case name == "UnknownTags":
			if g.naming == tagged {
				f.Addr().Interface().(*kmsg.Tags).Set(100, nil)
			}
		case len(path) > 0 && path[0] == i && f.Kind() == reflect.Slice:
			count := 1
			if len(path) == 1 {
				count = n
			}
			f.Set(reflect.MakeSlice(f.Type(), count, count))
			for e := range count {
				if e > 0 && g.naming != distinct { // all elements are equal, and a copy is much faster
					f.Index(e).Set(f.Index(0))
					continue
				}
				g.value(name, f.Index(e), path[1:], n)
			}
		case len(path) > 0 && path[0] == i:
			g.set(f, path[1:], n)
		default:
			g.value(name, f, nil, 0)
		}
	}
}

// knownFields caches fieldNames, because reflect is slow at this.
var knownFields = map[reflect.Type][]string{}

func fieldNames(t reflect.Type) []string {
	names, known := knownFields[t]
	if !known {
		for i := range t.NumField() {
			names = append(names, t.Field(i).Name)
		}
		knownFields[t] = names
	}
	return names
}

func (g *generator) value(field string, v reflect.Value, path []int, n int) {
	switch v.Kind() {
	case reflect.Struct:
		g.set(v, path, n)
	case reflect.String:
		v.SetString(g.text(field))
	case reflect.Pointer:
		if v.Type().Elem().Kind() == reflect.String && g.naming != empty && g.naming != tagged {
			s := g.text(field)
			v.Set(reflect.ValueOf(&s))
		}
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Array: // a topic id
		if g.naming == distinct {
			g.names++
			binary.BigEndian.PutUint64(v.Slice(0, 8).Bytes(), uint64(g.names))
		}
	case reflect.Int8:
		if field == "ResourceType" {
			v.SetInt(2)
			if g.naming == existing {
				v.SetInt(4)
			}
		}
	case reflect.Int32:
		switch field {
		case "SessionEpoch", "ReplicaID":
			v.SetInt(-1)
		case "MaxBytes":
			v.SetInt(1 << 20)
		case "Partition", "Partitions":
			if g.naming == distinct {
				g.names++
				v.SetInt(int64(g.names))
			}
		case "NumPartitions", "Count":
			v.SetInt(1)
		case "TimeoutMillis":
			v.SetInt(100)
		}
	case reflect.Int16:
		if field == "ReplicationFactor" || field == "Acks" {
			v.SetInt(1)
		}
	}
}

func (g *generator) text(field string) string {
	switch g.naming {
	case distinct:
		g.names++
		return strconv.FormatInt(int64(g.names)+36*36, 36)
	case existing:
		if field == "ResourceName" {
			return "1"
		}
		return g.topic
	}
	return ""
}

// frame returns a request with its header and size.
func frame(req kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("hostile")).AppendRequest(nil, req, 1)
}
