package levels

import (
	"fmt"
	"reflect"
	"strconv"
	"sync"
)

// shape says where a struct has fields with a level. A pointer or slice has the shape of its elements.
type shape struct {
	fields []field // those that have a level, or contain one that has
	newest int
}

type field struct {
	index int
	level int // 0 without a tag
	shape *shape
}

// shapes caches the result of shapeOf by type.
var shapes sync.Map

// shapeOf reads the tags of a type. The type must not contain itself.
func shapeOf(t reflect.Type) *shape {
	if s, known := shapes.Load(t); known {
		return s.(*shape)
	}
	s := new(shape)
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		s = shapeOf(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			if f.IsExported() {
				s.add(field{f.Index[0], Of(f), shapeOf(f.Type)})
			}
		}
	}
	shapes.Store(t, s)
	return s
}

func (s *shape) add(f field) {
	if newest := max(f.level, f.shape.newest); newest > 0 {
		s.fields = append(s.fields, f)
		s.newest = max(s.newest, newest)
	}
}

// Of returns the level in a field's tag, or 0. It panics if that is no number.
func Of(f reflect.StructField) int {
	text, tagged := f.Tag.Lookup("level")
	if !tagged {
		return 0
	}
	level, err := strconv.Atoi(text)
	if err != nil {
		panic(fmt.Sprintf("the level of field %s: %v", f.Name, err))
	}
	return level
}
