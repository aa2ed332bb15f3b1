// The results of a job on a video: boxes near their frames, and a bar with a mark for each.
import { drawBoxes, maxBoxSeconds } from './boxes.js';
import { button } from './dialog.js';
import { chart, h } from './dom.js';
import { count, number } from './format.js';
import { hasLabel, metaOf } from './predictions.js';
import { withPositions } from './segments.js';

const firstFrameWait = 500; // milliseconds
const barSteps = 1000;

// Player follows a <video> of present(). Its element `bar` belongs below the video.
export class Player {
	#lines = [];
	#marks = []; // the positions of the lines that have the label
	#hold = maxBoxSeconds;
	#origin = null; // the video's time of its first frame, from which positions count
	#position = 0;
	#wanted = null; // the position to seek when the origin is known
	#cursor = h('line.cursor', { y2: 1 });
	#path = h('path.marks');
	#text = h('small');

	// With a label, only the results that have it are marked.
	constructor(video, label, signal) {
		Object.assign(this, { video, label });
		this.early = video.recordedAt ? 0.02 : 0.005; // seconds; positions are rounded, and a recording's times differ slightly

		const track = chart('track', `0 0 ${barSteps} 1`, this.#path, this.#cursor);
		track.addEventListener('click', (e) => this.#seekNear(e, track.getBoundingClientRect()));
		const step = (by, name, sign) => button('', () => this.#jump(by), { label: name, title: name, sign, kind: 'step' });
		this.bar = h('div.marked', { hidden: true }, track, h('div.line',
			h('div.choice', step(-1, 'Previous result', 'left'), step(1, 'Next result', 'right')), this.#text,
			h('p.hint', h('span', h('kbd', 'P'), 'previous'), h('span', h('kbd', 'N'), 'next'))));

		addEventListener('keydown', (e) => {
			const by = { p: -1, n: 1 }[e.key?.toLowerCase()];
			const isTyping = e.target.closest('input:not([type=checkbox]), select');
			if (by && !isTyping && !e.altKey && !e.ctrlKey && !e.metaKey) this.#jump(by);
		}, { signal });
		this.#follow();
	}

	// show replaces the results. The video begins at the first mark.
	show(lines) {
		const timed = withPositions(lines, this.video.recordedAt).filter((line) => Number.isFinite(line.position));
		this.#lines = timed.sort((a, b) => a.position - b.position);
		this.#marks = timed.filter((line) => hasLabel(line, this.label)).map((line) => line.position);

		// A frame without a result has no line, so boxes last at most for the shortest step between two lines.
		this.#hold = timed.reduce((least, line, i) => Math.min(least, (i && line.position - timed[i - 1].position) || least), maxBoxSeconds);

		if (this.#wanted === null && this.#marks.length) this.#seek(this.#marks[0]);
		this.#drawMarks();
	}

	#follow() {
		const { video } = this;
		const onFrame = (_, { mediaTime }) => {
			const isOutdated = video.paused && this.#origin !== null && Math.abs(mediaTime - video.currentTime) > maxBoxSeconds;
			if (!video.seeking && !isOutdated) this.#moveTo(mediaTime);
			video.requestVideoFrameCallback(onFrame);
		};
		video.requestVideoFrameCallback(onFrame);

		// A browser does not report each frame of a paused video. Its clock then stands in, which is less exact.
		video.addEventListener('loadeddata', () => setTimeout(() => this.#origin === null && this.#moveTo(video.currentTime), firstFrameWait));
		video.addEventListener('seeked', () => {
			this.#origin ??= 0;
			this.#moveTo(video.currentTime);
		});
		video.addEventListener('durationchange', () => this.#drawMarks());
	}

	#moveTo(time) {
		const isFirst = this.#origin === null;
		this.#origin ??= time;
		this.#position = time - this.#origin;

		if (isFirst && this.#wanted) this.#seek(this.#wanted);
		this.#draw();
	}

	#seek(position) {
		this.#wanted = position;
		if (this.#origin !== null) this.video.currentTime = this.#origin + position + this.early;
	}

	// jump counts from the end of a seek that is in progress, so that no key is lost.
	#jump(by) {
		const now = this.video.seeking ? this.video.currentTime - this.#origin : this.#position;
		const mark = by > 0 ? this.#marks.find((m) => m > now + this.early) : this.#marks.findLast((m) => m < now - 2 * this.early);
		if (mark === undefined) return;

		this.video.pause();
		this.#seek(mark);
	}

	// seekNear prefers a mark within a few pixels of the pointer.
	#seekNear({ clientX }, { left, width }) {
		const secondsPerPixel = this.video.duration / width;
		const position = (clientX - left) * secondsPerPixel;
		const nearest = this.#marks.reduce((a, b) => (Math.abs(a - position) <= Math.abs(b - position) ? a : b));

		this.#seek(Math.abs(nearest - position) <= 8 * secondsPerPixel ? nearest : position);
	}

	#xOf(position) { return Math.round((barSteps * position) / this.video.duration) || 0; }

	#drawMarks() {
		const places = new Set(this.#marks.map((position) => this.#xOf(position)));
		this.#path.setAttribute('d', [...places].map((x) => `M${x} 0v1`).join(''));
		this.bar.hidden = !places.size || !Number.isFinite(this.video.duration);
		this.#draw();
	}

	#draw() {
		const now = this.#position + this.early;
		const last = this.#lines.findLast((line) => line.position <= now);
		const line = last && now < last.position + this.#hold ? last : null;
		drawBoxes(this.video, metaOf(line), this.video.originals);

		const index = this.#marks.indexOf(line?.position);
		this.#text.textContent = index < 0 ? count(this.#marks.length, 'result') : `Result ${number(index + 1)} of ${number(this.#marks.length)}`;
		for (const name of ['x1', 'x2']) this.#cursor.setAttribute(name, this.#xOf(this.#position));
	}
}
