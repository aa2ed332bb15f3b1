package recording

// MinFree is the free disk space below which a camera connects without recording. Its
// ffmpeg would end at the first failed write, and with it the live frames.
const MinFree = 16 << 20
