package config

import (
	"fmt"
	"reflect"
	"strconv"
	"time"

	"muster/catalog/pkg/decode"
)

// checkMinimums enforces the "least" tags.
func (b *builder) checkMinimums() {
	keys := reflect.ValueOf(b.keys)
	for _, k := range decode.Keys(keys.Type()) {
		if least := k.Tag("least"); least != "" && lessThan(k.In(keys), least) {
			b.problem(k.Name, "%v is less than the minimum, %s", k.In(keys), least)
		}
	}
}

// lessThan reports whether a number or duration is below the value of a "least" tag.
func lessThan(v reflect.Value, least string) bool {
	var n int64
	var err error
	if v.Type() == reflect.TypeFor[time.Duration]() {
		var d time.Duration
		d, err = time.ParseDuration(least)
		n = int64(d)
	} else {
		n, err = strconv.ParseInt(least, 10, 64)
	}
	if err != nil {
		panic(fmt.Sprintf("config: least:%q of %v", least, v.Type()))
	}
	if v.CanUint() {
		return v.Uint() < uint64(n)
	}
	return v.Int() < n
}
