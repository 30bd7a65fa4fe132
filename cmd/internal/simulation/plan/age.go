package plan

// aged reports whether a plan starts with a past. Seven shares no factor with the other settings that take turns.
func aged(s Setup) bool { return s.Seed%7 >= 5 }

// age begins an aged plan.
func (d *drawer) age() {
	if aged(d.Setup) {
		d.Steps = append(d.Steps, Step{Do: "age", At: "s1", Patient: true})
	}
	d.churn()
}

// churn checks that an aged cluster behaves like a new one.
func (d *drawer) churn() {
	if aged(d.Setup) {
		d.Steps = append(d.Steps, Step{Do: "churn", At: "c1", Patient: true})
	}
}
