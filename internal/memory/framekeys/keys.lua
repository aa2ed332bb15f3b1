-- The key format of frames, shared by all libraries. See client/wire/frames.go.

local count_prefix = 'ref__'

