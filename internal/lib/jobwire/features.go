package jobwire

// HeaderFeatures has Features, in an agent's responses to a worker's upgrade and to a request for results.
const HeaderFeatures = "Framedb-Job-Features"

// Features lists what the workers and readers of the latest release look for before they use an option.
const Features = "checkpoint_parts,files,inputs,selection,frames,kind,parts,prefetch,shard,restore," +
	"outage,missing_inputs,row_options,checkpoint_dir"

// HeaderWarning, in the response to an upgrade, has a sentence that a worker shows to its user once for each run.
const HeaderWarning = "Framedb-Job-Warning"
