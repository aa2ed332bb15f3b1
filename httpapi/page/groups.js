// The view of named consumer groups, and its actions.
import { empty, h, head, state, replaceIfChanged, table } from './dom.js';
import { change, get, hasRole, path } from './api.js';
import { poll } from './poll.js';
import { button } from './dialog.js';
import { runAction, needsAdmin } from './actions.js';
import { count, number, shell, time } from './format.js';

export function groups() {
	const body = h('div', h('p.none', 'Reading the groups …'));
	poll(3000, async (signal) => {
		const rows = (await get('v1/backlog/groups', { signal })).map(({ record, ...sums }) => ({ ...record, ...sums }));
		replaceIfChanged(body, JSON.stringify(rows), () => (rows.length
			? h('div.panel', table('Consumer groups', [['Name'], ['Sources'], ['Consumers'], ['Waiting'], ['Keeps'], ['', 'acts']], rows.map(row)))
			: empty('There is no group', 'A permanent group collects the frames of its sources, also while its program is down.', "framedb group create recorder 'camera-*' --keep-last 3000")));
	});
	return [head('Groups', button('Create a group', () => create(), { kind: 'main', needs: 'admin' })), !hasRole('admin') && needsAdmin('Changing a group'), body];
}

const row = (g) => [
	h('span', h('b', g.group), h('small.reason', g.permanent ? 'permanent' : !g.consumers && g.ends_in_ms ? `ends in ${time(g.ends_in_ms / 1000)}` : 'lasts while it is used')),
	h('span.names', { title: g.sources.slice(0, 50).join(' ') }, g.sources.slice(0, 20).join(' ')),
	g.consumers ? count(g.consumers, 'consumer') : state('warning', 'no consumer'), count(g.waiting, 'frame'), `up to ${number(g.keep_last)} of each source`,
	[g.permanent ? button('Change', () => update(g), { needs: 'admin', label: `Change ${g.group}` }) : button('Keep', () => create(g), { needs: 'admin', label: `Make ${g.group} permanent` }),
		button('Remove', () => remove(g), { kind: 'quiet danger', needs: 'admin', label: `Remove ${g.group}` })],
];

const fields = (g) => [
	{ name: 'sources', label: 'Sources', value: g.sources.join(' '), pattern: '.*\\S.*', required: true, hint: 'Names or patterns, such as camera-* door' },
	{ name: 'keep', label: 'Frames that may wait', type: 'number', min: 1, max: 1000000, value: g.keep_last, hint: 'For each source; the oldest are dropped. Empty: as before, or 1' },
	{ name: 'sharing', label: 'Frames of one source go to', options: g.spread ? ['any consumer', 'one consumer'] : ['one consumer', 'any consumer'] },
	{ name: 'tag', label: 'Node tag', value: g.node_tag ?? '', hint: 'Which copy of a source to read; empty for any one' },
];
const settings = (v) => ({ sources: v.sources.split(/\s+/).filter(Boolean), keep_last: +v.keep || undefined, spread: v.sharing === 'any consumer', node_tag: v.tag.trim() });

// commandFlags returns the arguments of the command that changes the settings from those of `before` to v.
function commandFlags(v, before = {}) {
	const { sources, keep_last: keep, spread, node_tag: tag } = settings(v);
	return [sources.map(shell).join(' ') || 'SOURCE', keep && `--keep-last ${keep}`, spread ? '--spread' : before.spread && '--spread=false',
		(tag || before.node_tag) && `--node-tag ${shell(tag)}`].filter(Boolean).join(' ');
}

const create = (g = { group: '', sources: [], keep_last: '' }) => runAction({
	title: 'Create a permanent group', text: 'It collects frames from now on, with or without consumers, until it is removed.',
	fields: [{ name: 'name', label: 'Name', value: g.group, pattern: '[A-Za-z0-9][A-Za-z0-9\\-_.@]*', maxlength: 100, required: true }, ...fields(g)],
	line: (v) => `framedb group create ${shell(v.name || 'NAME')} ${commandFlags(v, g)}${g.forward ? ' --forward' : ''}`, confirm: 'Create the group',
	done: async (v) => {
		await change('POST', 'v1/groups', { group: v.name, ...settings(v), forward: g.forward });
		// Creating a group turns none of its settings off.
		if (g.spread && !settings(v).spread) await change('PATCH', `v1/groups/${path(v.name)}`, { spread: false });
	},
	success: (v) => `${v.name} collects frames.`,
});
const update = (g) => runAction({
	title: `Change ${g.group}`, text: 'Its consumers follow the change. If fewer frames may wait, the oldest are dropped.', fields: fields(g),
	line: (v) => `framedb group update ${g.group} ${commandFlags(v, g)}`, confirm: 'Change the group',
	done: (v) => change('PATCH', `v1/groups/${path(g.group)}`, settings(v)),
	success: () => `${g.group} is changed.`,
});
const remove = (g) => runAction({
	title: `Remove ${g.group}?`, text: `Its waiting frames are released: ${number(g.waiting)} at the moment. Its consumers must have stopped.`,
	line: () => `framedb group remove ${g.group}`, confirm: 'Remove the group', danger: true, retype: g.group,
	done: () => change('DELETE', `v1/groups/${path(g.group)}`),
	success: () => `${g.group} is removed.`,
});
