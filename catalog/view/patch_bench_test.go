package view

import (
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

// BenchmarkReturn is what a follower with 300,000 instances has to do to load 1,000 changes, with the source in the same process.
func BenchmarkReturn(b *testing.B) {
	copied, source := filled(b, 300_000), filled(b, 300_000)
	for i := range 1000 {
		one := registration(i * 293)
		add(b, source, &command.SetStatus{Node: one.Node.Name, CheckID: one.Checks[0].ID, Status: catalog.Critical})
	}
	rows := source.Changes().Rows()
	defer rows.Close()
	if _, err := rows.Places(); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if _, _, err := loadOver(b, copied, source); err != nil {
			b.Fatal(err)
		}
	}
}
