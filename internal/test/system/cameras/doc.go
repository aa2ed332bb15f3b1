// Package cameras tests cameras against agent processes, with real ffmpeg and an RTSP server:
// their pixels, their demand, their secrets, and a split of the network.
package cameras
