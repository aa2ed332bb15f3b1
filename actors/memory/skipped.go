package memory

import (
	"maps"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// lacksSetting reports whether a setting is left out because the member's server lacks it. Valkey
// has dropped dynamic-hz, and nothing depends on it.
func (m *Member) lacksSetting(setting string) bool {
	_, known := m.Info.Settings.Others[setting]
	return setting == "dynamic-hz" && m.Answers() && !known
}

// SkippedSettings returns the settings that a member lacked at the last observation.
func (r *Record) SkippedSettings() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.seen.skipped
}

func skippedSettings(settings wire.RedisSettings, members []Member) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(settings)), func(setting string) bool {
		return !slices.ContainsFunc(members, func(m Member) bool { return m.lacksSetting(setting) })
	})
}
