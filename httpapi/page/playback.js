// The boxes of a stage's recorded results over a recorded video.
import { get, path } from './api.js';
import { drawBoxes, maxBoxSeconds } from './boxes.js';
import { orMissing, periodQuery } from './timeline.js';

// A result is shown from `early` milliseconds before its time, because the video's times differ slightly, until the next one or for `hold`.
const early = 20;
const hold = 1000 * maxBoxSeconds;
const maxShortfall = 2500; // milliseconds that a video without pauses may be shorter than its period

// Playback follows a <video>, and calls onTime with the capture time of each picture.
export class Playback {
	#period = null;
	#results = [];
	#callback = 0;
	constructor(video, onTime) { Object.assign(this, { video, onTime }); }

	// load fetches the results of a stage's source, or none for '', for the video that covers a period.
	async load(source, covers, signal) {
		const [from, to] = [Date.parse(covers.from), Date.parse(covers.to)];
		const skipsGap = covers.gaps.some((gap) => Date.parse(gap.from) > from && Date.parse(gap.to) < to);
		const text = source && await orMissing(get(`v1/recordings/${path(source)}/results?${periodQuery(from, to)}&partial=true`, { as: 'text', signal }));

		const results = (typeof text === 'string' ? text : '').split('\n').filter(Boolean).map((line) => JSON.parse(line));
		this.#results = results.map(({ time, meta }) => ({ at: Date.parse(time), meta }));
		this.#period = skipsGap ? null : { from, to };
		drawBoxes(this.video, null);
	}

	// follow draws with each picture of the video's current source.
	follow() {
		this.video.cancelVideoFrameCallback(this.#callback);
		this.#callback = this.video.requestVideoFrameCallback((_, { mediaTime }) => {
			this.#draw(mediaTime);
			this.follow();
		});
	}

	// A video leaves out gaps and long pauses. Its position then does not tell the time, and boxes would be those of other pictures.
	#draw(position) {
		const period = this.#period;
		if (!period || period.to - period.from - this.video.duration * 1000 > maxShortfall) return;

		const now = period.from + position * 1000;
		const result = this.#results.findLast(({ at }) => at <= now + early && at > now - hold);
		drawBoxes(this.video, result?.meta);
		this.onTime(now);
	}
}
