// The cameras that agents run, and the senders whose frames they refuse.
import { facts, h, icon, state } from './dom.js';
import { get } from './api.js';
import { cameraButtons } from './cameras.js';
import { mappingsOf } from './live.js';
import { count, number, rate, sentence } from './format.js';

let cameras = new Map(); // by source
let settings = new Map(); // by source
let refused = [];
let recordedStages = new Set();

// refreshInputs asks all agents about one source, or about all. A camera that none of them reports is down.
export async function refreshInputs(signal, id = '') {
	const [now, ingestions] = await Promise.all([get(`v1/inputs?source=${encodeURIComponent(id)}`, { signal }), get('v1/ingestions', { signal })]);
	cameras = new Map(ingestions.filter((i) => i.camera && (!id || i.source_id === id)).map((i) => [i.source_id, { url: i.camera.url, state: 'down', cause: 'no agent reports it' }]));
	for (const i of now.inputs) if (i.camera) cameras.set(i.source_id, { ...i.camera, trouble: i.trouble });
	settings = new Map(ingestions.map((i) => [i.source_id, i]));
	refused = now.refused_senders;
	if (stageOf(id)) recordedStages = new Set((await get('v1/recorded-stages', { signal })).map((r) => r.stage));
}

function stageOf(id) {
	const name = mappingsOf(id)[0]?.stage?.group;
	return name && { name, isRecorded: recordedStages.has(name) };
}

export const inputsOf = (id) => ({ camera: cameras.get(id), settings: settings.get(id), stage: stageOf(id), refused: refused.filter((r) => r.source_id === id) });

// inputProblem says in a few words why a source's frames do not arrive, or is ''.
export function inputProblem(id) {
	const { camera, refused } = inputsOf(id);
	return camera?.state === 'down' ? `camera down: ${camera.cause}` : refused.length ? 'frames are refused' : '';
}

const cameraState = (c) => state({ streaming: 'ok', connecting: 'warning' }[c.state] ?? 'wrong', c.cause ? `${c.state}: ${c.cause}` : c.state);

// inputLines are the lines below a tile.
export function inputLines(id) {
	const { camera, refused } = inputsOf(id);
	const down = camera?.state === 'down';
	return [
		camera && h('li', { class: down && 'wrong' }, h('span', down && icon('warning'), 'camera'), h('span', down ? camera.cause : camera.state)),
		refused.length > 0 && h('li.wrong', h('span', icon('warning'), 'sender'), h('span', 'frames are refused')),
	].filter(Boolean);
}

// inputPanels describe the camera and the refused senders of one source.
export function inputPanels(id) {
	const { camera: c, settings, stage, refused } = inputsOf(id);
	return [
		c && h('div.panel.pad.input', h('div.line', h('h2', 'Camera'), cameraState(c)), c.trouble && h('p', sentence(c.trouble)),
			c.record_trouble && h('p', sentence(`its record URL gives no video: ${c.record_trouble}`)),
			facts([['Address', c.url], c.size && ['Resolution', c.size.replace('x', ' × ')], settings?.record && ['Recorded in', settings.record.instance],
				...(c.node ? [['Runs on', c.node], ['Decodes', `${rate(c.fps)} fps`], ['Dropped', count(c.dropped, 'frame')], ['Restarts', number(c.restarts)]] : [])])),
		cameraButtons(id, settings, stage),
		refused.map((r) => h('div.panel.pad.input', h('div.line', h('h2', 'Sender'), state('wrong', 'frames are refused')), h('p', sentence(r.reason)),
			facts([['From', r.sender], ['At', r.node], ['Refused', count(r.frames, 'frame')]]))),
	];
}
