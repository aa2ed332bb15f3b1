package state

// FleetLevel is the feature level of the agents that know data format 5.
const FleetLevel = 8

// RecordFeatureLevel records that every agent supports a feature level. The rules of that level then
// stay in force while a node is down. The level never falls, so a lower one changes nothing.
//
// Result: none.
type RecordFeatureLevel struct {
	Level int `json:"level"`
}

// Type implements Command.
func (RecordFeatureLevel) Type() CommandType { return "features.record" }

// features is the only row of tableFeatures.
type features struct {
	Level int `json:"level"`
}

func (c RecordFeatureLevel) apply(t *tx) (any, error) {
	if c.Level > t.FeatureLevel() {
		t.insert(tableFeatures, &features{Level: c.Level})
		t.upgradeStages()
	}

	return nil, nil
}

// FeatureLevel returns the recorded feature level. It is 0 before data format 5.
func (v *View) FeatureLevel() int {
	row, found := findOne[features](v, tableFeatures, byID, tableFeatures)
	if !found {
		return 0
	}

	return row.Level
}

// HasFleet reports whether the rules of data format 5 are in force.
func (v *View) HasFleet() bool { return v.FeatureLevel() >= FleetLevel }
