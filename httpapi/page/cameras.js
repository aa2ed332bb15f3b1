// The forms that add, correct and remove a camera, and that start and stop a recording.
import { h } from './dom.js';
import { change, get, path, retry } from './api.js';
import { runAction } from './actions.js';
import { button } from './dialog.js';
import { sentence, shell } from './format.js';

const hour = 3600e3;
const automatic = '(automatic)';

// The agent's wait for a picture must end before api.js gives up the request.
const cameraPath = (id) => `v1/cameras/${path(id)}?wait=12s`;
const recordPath = (id) => `v1/ingestions/${path(id)}/record`;

const urlField = { name: 'url', label: 'Address', pattern: '(rtsp|rtmp|http)s?://\\S+', maxlength: 1000 };
const userField = { name: 'user', label: 'User', pattern: '[^:]*' };
const passwordField = { name: 'password', label: 'Password', type: 'password', autocomplete: 'new-password' };
const fpsField = { name: 'fps', label: 'Frames a second', type: 'number', min: 0.001, max: 1000, step: 'any', hint: 'Empty: all frames' };
const recordURLField = { ...urlField, name: 'recordURL', label: 'Address to record' };
const offsetField = { name: 'offset', label: 'Its delay in ms', type: 'number', min: -4000, max: 4000, hint: 'How much later than the decoded stream it leaves the camera' };

// masked hides what agents keep secret: the login, the path and the query.
const masked = (url) => `${/^\w+:\/\//.exec(url)?.[0] ?? 'rtsp://'}${/^\w+:\/\/(?:.*@)?([^/?#]*)/.exec(url)?.[1] || 'HOST'}/...`;
const words = (...parts) => parts.filter(Boolean).join(' ');

// named returns the settings that a form changes. JSON leaves out those that are undefined.
const named = (v, fps = 0) => ({
	url: v.url || undefined,
	login: v.user || v.password ? `${v.user}:${v.password}` : undefined,
	fps: +v.fps === fps ? undefined : +v.fps,
	node_tag: v.tag === automatic ? undefined : v.tag,
	record_url: v.recordURL || undefined,
	record_offset_ms: v.offset ? +v.offset : undefined,
});
const flags = (settings) => words(
	settings.node_tag && `--node-tag ${settings.node_tag}`,
	settings.login && '--login-file login.txt',
	settings.record_url && `--record-url ${shell(masked(settings.record_url))}`,
	settings.record_offset_ms !== undefined && `--record-offset ${settings.record_offset_ms}ms`,
	settings.fps !== undefined && `--fps ${settings.fps}`);

function outcome(camera) {
	const state = camera.status.state === 'down' ? `sends no picture: ${camera.status.cause}` : `is ${camera.status.state}`;
	return words(`${camera.source_id} ${state}.`, ...(camera.notes ?? []).map((note) => sentence(note)));
}

export async function addCamera() {
	const clusters = await retry(() => get('v1/clusters'));
	const tags = [...new Set(clusters.map((c) => c.node_tag))].sort();

	let camera;
	runAction({
		title: 'Add a camera',
		text: words('An agent connects to the camera and keeps it connected.', !clusters.length && 'It first creates a cluster for the frames.'),
		fields: [
			{ name: 'name', label: 'Source', pattern: '[A-Za-z0-9][A-Za-z0-9\\-_.:@]*', maxlength: 200, required: true },
			{ ...urlField, required: true, hint: 'RTSP, RTMP or HTTP, such as rtsp://192.0.2.7/main' },
			userField, passwordField, fpsField,
			tags.length > 1 && { name: 'tag', label: 'Node tag', options: [automatic, ...tags] },
		].filter(Boolean),
		line: (v) => words(`framedb camera add ${shell(v.name || 'SOURCE')} ${shell(masked(v.url))}`, flags(named(v))),
		confirm: 'Add the camera',
		async done(v) { camera = (await change('POST', cameraPath(v.name), named(v))).body; },
		success: () => outcome(camera),
	});
}

function correctCamera(id, settings) {
	let camera;
	runAction({
		title: `Correct ${id}`,
		text: 'The agent reconnects. What you leave as it is stays, and so does a recording.',
		fields: [
			{ ...urlField, hint: `Empty: it stays ${settings.camera.url}` },
			{ ...fpsField, value: settings.fps ?? '' },
			{ ...userField, hint: 'Both empty: the login stays' }, passwordField,
			...(settings.record && !settings.record.only ? [
				{ ...recordURLField, hint: `Such as the main stream. Empty: it stays ${settings.record.url ?? 'the decoded stream'}` },
				{ ...offsetField, value: settings.record.offset_ms ?? '' },
			] : []),
		],
		line: (v) => words(`framedb camera update ${shell(id)}`, v.url && `--url ${shell(masked(v.url))}`, flags(named(v, settings.fps))),
		confirm: 'Change the camera',
		async done(v) {
			if (v.password && !v.user) throw new Error('Give the user too: the login is replaced as a whole.');
			camera = (await change('PATCH', cameraPath(id), named(v, settings.fps))).body;
		},
		success: () => outcome(camera),
	});
}

const removeCamera = (id) => runAction({
	title: `Remove ${id}?`,
	text: 'The camera stops, its address and login are deleted, and the source is unmapped. What was recorded stays until it expires.',
	line: () => `framedb camera remove ${shell(id)}`,
	confirm: 'Remove the camera', danger: true,
	done: () => change('DELETE', cameraPath(id)),
	success() {
		location.hash = '#/sources';
		return `${id} is removed.`;
	},
});

// recordingForm returns the text and the fields of a form that starts a recording.
async function recordingForm(text, hours) {
	const instances = await retry(() => get('v1/storage'));
	const sets = new Set(instances.map((p) => p.bodies?.set).filter(Boolean));
	return {
		text: instances.length ? text : 'A recording needs a bucket. Create one first: framedb bucket create archive',
		fields: [
			{ name: 'to', label: 'Bucket', options: [...sets, ...instances.map((p) => p.framedb_id)] },
			{ name: 'hours', label: 'Hours to keep', type: 'number', min: 1, max: 1e6, value: hours, required: true },
		],
	};
}

// recordOtherStream records another stream of a camera than the decoded one, and returns the camera.
async function recordOtherStream(id, v) {
	const settings = { record: v.to, record_keep_ms: v.hours * hour, record_url: v.recordURL };
	return (await change('PATCH', cameraPath(id), settings)).body;
}

async function startRecording(id, hasCamera) {
	const { text, fields } = await recordingForm('Its other settings stay.', 24);
	if (hasCamera) fields.push({ ...recordURLField, hint: 'Such as the main stream. Empty: the decoded stream' });

	let camera;
	runAction({
		title: `Record ${id}`, text, fields,
		line: (v) => (v.recordURL
			? `framedb camera update ${shell(id)} --record ${v.to ?? 'INSTANCE'} --record-keep ${+v.hours}h --record-url ${shell(masked(v.recordURL))}`
			: `framedb recording start ${shell(id)} --to ${v.to ?? 'INSTANCE'} --keep ${+v.hours}h`),
		confirm: 'Start the recording',
		async done(v) {
			if (v.recordURL) camera = await recordOtherStream(id, v);
			else await change('PUT', recordPath(id), { instance: v.to, keep_ms: v.hours * hour });
		},
		success: (v) => (camera?.trouble ? outcome(camera) : `${id} is recorded in ${v.to}.`),
	});
}

const stopRecording = (id) => runAction({
	title: `Stop recording ${id}?`,
	text: 'What is stored stays until it expires.',
	line: () => `framedb recording stop ${shell(id)}`,
	confirm: 'Stop the recording', danger: true,
	done: () => change('DELETE', recordPath(id)),
	success: () => `${id} is not recorded any more.`,
});

async function startResults(stage) {
	runAction({
		title: `Record the results of ${stage}`,
		...await recordingForm('This covers all sources of the stage. It stores no pictures: record the camera for those.', 30 * 24),
		line: (v) => `framedb recording start --stage ${shell(stage)} --to ${v.to ?? 'INSTANCE'} --keep ${+v.hours}h`,
		confirm: 'Start the recording',
		done: (v) => change('POST', 'v1/recorded-stages', { stage, instance: v.to, keep_ms: v.hours * hour }),
		success: (v) => `The results of ${stage} are recorded in ${v.to}.`,
	});
}

const stopResults = (stage) => runAction({
	title: `Stop recording the results of ${stage}?`,
	text: 'This covers all sources of the stage. What is stored stays until it expires.',
	line: () => `framedb recording stop --stage ${shell(stage)}`,
	confirm: 'Stop the recording', danger: true,
	done: () => change('DELETE', `v1/recorded-stages/${path(stage)}`),
	success: () => `The results of ${stage} are not recorded any more.`,
});

// A stage's pictures are those of its camera, so its button records the results.
function recordButton(id, settings, stage) {
	if (settings.record) return button('Stop recording', () => stopRecording(id), { needs: 'admin' });
	if (!stage) return button('Record', () => startRecording(id, !!settings.camera), { needs: 'admin' });
	if (stage.isRecorded) return button('Stop recording results', () => stopResults(stage.name), { needs: 'admin' });
	return button('Record results', () => startResults(stage.name), { needs: 'admin' });
}

// cameraButtons are the actions for a source with these ingestion settings. stage is the one that forwards to it, if any.
export const cameraButtons = (id, settings = {}, stage = null) => h('div.camera-actions',
	settings.camera && button('Correct', () => correctCamera(id, settings), { needs: 'admin' }),
	recordButton(id, settings, stage),
	settings.camera && button('Remove', () => removeCamera(id), { kind: 'quiet danger', needs: 'admin' }));
