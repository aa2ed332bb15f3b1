// Package recordings tests recording from end to end, with agents as processes, real ffmpeg and
// an RTSP server.
package recordings
