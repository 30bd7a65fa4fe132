//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"muster/contrib/cluster/fleet"
)

// stage is one step of a rolling change. All agents complete it before any starts the next.
type stage struct {
	settings map[string]any
	tag      string // value of the member tag after this stage
}

// stagesOfRound returns all stages in even rounds. In odd rounds it returns the way back from the last to the first.
func stagesOfRound(stages []stage, round int) []stage {
	stages = slices.Clone(stages)
	if round%2 == 1 {
		slices.Reverse(stages)
		stages = stages[1:]
	}
	return stages
}

// rollOut takes all agents through the stages of the round.
func (o *operator) rollOut(ctx context.Context, stages []stage, tag string, set func(*fleet.Agent, map[string]any)) error {
	for i, s := range stagesOfRound(stages, o.round) {
		for _, a := range o.c.Agents {
			set(a, s.settings)
		}
		if err := o.restartAll(ctx); err != nil {
			return fmt.Errorf("step %d: %w", i+1, err)
		}
		err := fleet.Await(ctx, func(ctx context.Context) error { return o.checkTag(ctx, tag, s.tag) })
		if err != nil {
			return fmt.Errorf("step %d: %w", i+1, err)
		}
	}
	return nil
}

// checkTag returns nil if all running agents are alive members with the tag's value.
func (o *operator) checkTag(ctx context.Context, tag, want string) error {
	list, err := o.members(ctx)
	if err != nil {
		return err
	}
	n := 0
	for _, m := range list {
		if m.Status == 1 && m.Tags[tag] == want {
			n++
		}
	}
	if all := len(o.c.Running()); n != all {
		return fmt.Errorf("%d of %d members show %s=%s", n, all, tag, want)
	}
	return nil
}

// encrypt enables gossip encryption in stages.
func (o *operator) encrypt(ctx context.Context) error {
	key, made := o.c.Agents[0].Settings["encrypt"]
	if !made {
		random := make([]byte, 32)
		if _, err := rand.Read(random); err != nil {
			return err
		}
		key = base64.StdEncoding.EncodeToString(random)
	}
	verify := func(incoming, outgoing bool) map[string]any {
		return map[string]any{"encrypt": key, "encrypt_verify_incoming": incoming, "encrypt_verify_outgoing": outgoing}
	}
	return o.rollOut(ctx, []stage{{verify(false, false), "accepted"}, {verify(false, true), "sent"}, {verify(true, true), "required"}}, "encryption",
		func(a *fleet.Agent, settings map[string]any) { maps.Copy(a.Settings, settings) })
}

// secure enables TLS on the server port in stages.
func (o *operator) secure(ctx context.Context) error {
	if err := o.certificates(ctx); err != nil {
		return err
	}
	verify := func(keys ...string) map[string]any {
		out := map[string]any{}
		for _, k := range keys {
			out[k] = true
		}
		return out
	}
	stages := []stage{{verify(), ""}, {verify("verify_outgoing"), "1"}, {verify("verify_outgoing", "verify_incoming", "verify_server_hostname"), "1"}}
	return o.rollOut(ctx, stages, "tls", func(a *fleet.Agent, settings map[string]any) {
		name := "dc1-server-consul-0"
		if slices.Contains(o.c.Clients(), a) {
			name = "dc1-client-consul-0"
		}
		rpc := maps.Clone(settings)
		rpc["ca_file"] = filepath.Join(o.tls, "muster-agent-ca.pem")
		rpc["cert_file"], rpc["key_file"] = filepath.Join(o.tls, name+".pem"), filepath.Join(o.tls, name+"-key.pem")
		a.Settings["tls"] = map[string]any{"internal_rpc": rpc}
	})
}

// certificates creates a CA and its certificates, unless they exist.
func (o *operator) certificates(ctx context.Context) error {
	if _, err := os.Stat(o.tls); err == nil {
		return nil
	}
	if err := os.Mkdir(o.tls, 0o700); err != nil {
		return err
	}
	for _, args := range [][]string{{"ca", "create"}, {"cert", "create", "-server"}, {"cert", "create", "-client"}} {
		cmd := exec.CommandContext(ctx, o.muster, append([]string{"tls"}, args...)...)
		cmd.Dir = o.tls
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("muster tls %v: %w: %s", args, err, out)
		}
	}
	return nil
}
