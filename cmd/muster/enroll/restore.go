package enroll

import (
	"fmt"
	"io"
	"path/filepath"

	"muster/cmd/internal/config"
	"muster/cmd/muster/console"
)

// A tool that purges the config directory may run init or enroll next. Without console.SettingsFile, those would take the
// host for a new one, and forget its name, its address and its CA. So they first restore that file from its copy.

// hasLostSettings reports whether the host is enrolled, and somebody has deleted console.SettingsFile.
func (h *host) hasLostSettings() bool {
	return h.data.has(doneFile) && !h.conf.has(console.SettingsFile)
}

// errLostSettings is for a host that restoreSettings could not help.
func (h *host) errLostSettings() error {
	return fmt.Errorf("this host is enrolled, but %s is missing, and nothing was changed. Restore it from a backup, "+
		"or enroll the host again with `muster invite create -role ROLE -node NAME`", h.settingsPath())
}

func (h *host) settingsPath() string { return filepath.Join(h.conf.Name(), console.SettingsFile) }

// restoreSettings writes a lost console.SettingsFile and the host's token again, and reloads the host. A missing copy is
// no error, because the host can still enroll again.
func (h *host) restoreSettings(c flags, notes io.Writer) error {
	if !h.hasLostSettings() {
		return nil
	}
	text, token, err := config.SavedEnrolment(h.settingsPath(), h.data.Name())
	if err != nil {
		fmt.Fprintf(notes, "Warning: %s is missing, and its copy cannot be used: %v\n", h.settingsPath(), err)
		return nil
	}

	if token != "" && !h.conf.has(console.HostTokenFile) {
		if err := h.conf.write(console.HostTokenFile, []byte(token+"\n"), 0o600); err != nil {
			return err
		}
	}
	if err := h.writeSettingsFile(text); err != nil {
		return err
	}
	fmt.Fprintf(notes, "%s was missing, and is restored from its copy.\n", h.settingsPath())

	restored, err := openHostIn(h.conf.Name(), c)
	if err != nil {
		return err
	}
	h.close()
	*h = *restored
	h.restored = true
	return nil
}

// reportRestore ends `enroll -restore`.
func (h *host) reportRestore() error {
	switch {
	case h.hasLostSettings():
		return h.errLostSettings()
	case !h.data.has(doneFile):
		return fmt.Errorf("%s holds no enrolment: name the agent's directory with -data-dir", h.data.Name())
	case !h.restored:
		fmt.Fprintf(h.out, "%s is there, and nothing was changed. If it is wrong, delete it and run this command again.\n",
			h.settingsPath())
	}
	return nil
}
