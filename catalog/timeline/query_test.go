package timeline

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/enrolment"
)

func TestWhoSeesWhichTokenItWas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, now := newServer(t, ""), time.Now()
		invitation := &enrolment.Invitation{ID: "i", Role: enrolment.Client, Created: now, Expires: now.Add(time.Hour)}
		host := enrolment.Host{Key: "k", Node: "n1", Role: enrolment.Client, Invitation: "i", Enrolled: now}
		admission := enrolment.NewAdmission(host, nil, enrolment.RandomID)
		s.commit(nil, &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}},
			&command.ChangeEnrolment{Invite: invitation}, &command.ChangeEnrolment{Admit: admission})

		annotated := admission.Token
		annotated.Description = "a private note"
		impostor := acl.Token{AccessorID: tokenID, SecretID: secretID, Description: "enrolled host n1"}
		s.commit(nil, &command.ChangeACL{Change: acl.Change{Update: true, SetToken: &annotated}},
			&command.ChangeACL{Change: acl.Change{SetToken: &impostor}})

		byHost := &command.Author{Accessor: annotated.AccessorID}
		s.commit(byHost, set("a", ""), register("n1", "web-1"))
		s.commit(&command.Author{Accessor: tokenID}, set("b", ""))

		const readsAll = `key_prefix "" { policy = "read" } service_prefix "" { policy = "read" } node_prefix "" { policy = "read" } `
		keys := Query{Key: new("")}
		s.expect(keys, readerWith(t, readsAll), "key a: created\nkey b: created")
		s.expect(keys, readerWith(t, readsAll+`operator = "read"`), "key a: created | by enrolled host n1\nkey b: created | by "+tokenID)
		s.expect(keys, readerWith(t, readsAll+`acl = "read"`), "key a: created | by a private note\nkey b: created | by enrolled host n1")

		past, err := s.At(Moment{Service: "web", At: time.Now()}, readerWith(t, readsAll+`operator = "read"`))
		if err != nil {
			t.Fatal(err)
		}
		if got := past.Instances[0].By.Token; got != "enrolled host n1" {
			t.Errorf("an instance of the past is by %q, want the host", got)
		}
	})
}
