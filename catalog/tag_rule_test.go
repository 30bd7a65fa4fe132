package catalog

import (
	"strings"
	"testing"
	"time"
)

func TestValidateTagRules(t *testing.T) {
	type rules = []TagRuleDefinition
	ttl := &CheckDefinition{TTL: time.Minute}
	check := func(c CheckDefinition) rules {
		c.TTL = time.Minute
		return rules{{Tag: "primary", Check: &c}}
	}
	for _, c := range []struct {
		def    ServiceDefinition
		fields string
	}{
		{ServiceDefinition{TagRules: check(CheckDefinition{})}, ""},
		{ServiceDefinition{TagRules: rules{{Tag: "a", Lock: "db/leader"}, {Tag: "b", Exclusive: true}}}, ""},
		{ServiceDefinition{TagRules: rules{{Tag: "a", Check: ttl, Exclusive: true, SinglePrimary: new(true)}}}, ""},
		{ServiceDefinition{TagRules: rules{{Tag: "a", Lock: "k", SinglePrimary: new(false)}}}, ""},
		{ServiceDefinition{TagRules: rules{{Tag: "a", Check: ttl, SinglePrimary: new(true)}}}, "tag_rules[0].single_primary"},
		{ServiceDefinition{TagRules: rules{{Tag: "a", Exclusive: true, SinglePrimary: new(true)}}}, "tag_rules[0].single_primary"},
		{ServiceDefinition{TagRules: rules{{Tag: "a", Check: ttl, Lock: "k", Exclusive: true, SinglePrimary: new(true)}}}, "tag_rules[0].single_primary"},
		{ServiceDefinition{TagRules: rules{{Tag: "a"}}}, "tag_rules[0]"},
		{ServiceDefinition{TagRules: rules{{Lock: "/k"}}}, "tag_rules[0].tag tag_rules[0].lock"},
		{ServiceDefinition{TagRules: rules{{Tag: "a", Lock: "k"}, {Tag: "A", Lock: "k"}}}, "tag_rules[1].tag"},
		{ServiceDefinition{TagRules: rules{{Tag: "a", Check: &CheckDefinition{}}}}, "tag_rules[0].check"},
		{ServiceDefinition{TagRules: check(CheckDefinition{}), Tags: []string{"Primary"}}, "tag_rules[0].tag"},
		{ServiceDefinition{TagRules: check(CheckDefinition{}), EnableTagOverride: true}, "tag_rules"},
		{ServiceDefinition{TagRules: make(rules, MaxTagRules+1)}, "tag_rules"},
		{ServiceDefinition{TagRules: check(CheckDefinition{ID: "x", Status: Passing})}, "tag_rules[0].check.id tag_rules[0].check.status"},
		{ServiceDefinition{TagRules: check(CheckDefinition{DeregisterCriticalServiceAfter: time.Hour})}, "tag_rules[0].check.deregister_critical_service_after"},
	} {
		c.def.Name = "db"
		var fields []string
		for _, p := range c.def.Validate() {
			fields = append(fields, p.Field)
		}
		if got := strings.Join(fields, " "); got != c.fields {
			t.Errorf("%+v: problems at %q, want %q", c.def.TagRules, got, c.fields)
		}
	}
}

func TestASinglePrimaryRuleAsksForThePrimaryByDefault(t *testing.T) {
	for _, c := range []struct {
		name          string
		singlePrimary *bool
		role, want    string
	}{
		{"no role", new(true), "", RolePrimary},
		{"a role stays", new(true), RoleReplica, RoleReplica},
		{"equals", new(false), "", ""},
		{"no key", nil, "", ""},
	} {
		check := &CheckDefinition{Redis: &DatabaseCheck{Role: c.role}}
		rule := TagRuleDefinition{Tag: "primary", Exclusive: true, SinglePrimary: c.singlePrimary, Check: check}
		service := ServiceDefinition{Name: "db", TagRules: []TagRuleDefinition{rule}}

		if got := service.Normalize().Checks[0].Redis.Role; got != c.want {
			t.Errorf("%s: the check asks for %q, want %q", c.name, got, c.want)
		}
		if check.Redis.Role != c.role {
			t.Errorf("%s: the caller's definition was modified", c.name)
		}
	}
}
