// One cluster: its members, its settings, its last loss of data and its mappings.
import { get, hasRole, path } from './api.js';
import { failOver, limitCluster, needsAdmin, scaleCluster } from './actions.js';
import { button } from './dialog.js';
import { empty, facts, h, head, replaceIfChanged, table } from './dom.js';
import { byName, bytes, count, date } from './format.js';
import { allSources, refreshAll, sourceAddress } from './live.js';
import { crumb, health, instanceLink, memoryBar, phase, reason, section, stableURL } from './parts.js';
import { poll } from './poll.js';
import { snippets } from './snippets.js';

const maxMappings = 50; // mappings that are shown

export function cluster(name) {
	const [summary, tools, missing, memberPanel] = [h('span'), h('div.tools'), h('div'), h('div.panel.labelled')];
	const [settingsPanel, mappingPanel] = [h('div.panel.pad'), h('div.panel')];
	const body = h('div.stack', { hidden: true }, section('Members', memberPanel),
		h('div.halves', snippets(name), h('div.stack', section('Settings', settingsPanel), section('Mappings', mappingPanel))));

	let members = [];
	let uses = [];
	const drawMembers = () => replaceIfChanged(memberPanel, JSON.stringify([members, uses]), () => memberTable(members, uses));

	poll(3000, async (signal) => {
		const c = (await get('v1/clusters', { signal })).find((other) => other.name === name);
		body.hidden = tools.hidden = summary.hidden = !c;
		replaceIfChanged(missing, String(!c), () => !c && empty('There is no such cluster', 'It may have been removed.', 'framedb cluster list'));
		if (!c) return;

		members = await get(`v1/instances?cluster=${path(name)}`, { signal });
		const version = JSON.stringify([c, members]);
		replaceIfChanged(summary, version, () => [phase(c.status), reason(c.status)]);
		replaceIfChanged(tools, version, () => buttons(c, members));
		replaceIfChanged(settingsPanel, version, () => settings(c));
		drawMembers();

		// This comes last, because it waits for members that do not answer.
		uses = await get(`v1/clusters/${path(name)}/usage`, { signal });
		drawMembers();
	});
	poll(10000, async (signal) => {
		await refreshAll(signal);
		const sources = allSources().filter((s) => s.cluster === name).sort((a, b) => byName(a.source_id, b.source_id));
		replaceIfChanged(mappingPanel, sources.map((s) => s.source_id).join(), () => mappings(sources));
	});
	return [crumb('#/clusters', 'Clusters'), head(name, summary, tools), !hasRole('admin') && needsAdmin('Changing a cluster'), missing, body];
}

function buttons(c, members) {
	const candidates = members.filter((m) => m.role === 'replica' && m.health === 'healthy').map((m) => m.framedb_id);
	const impossible = !candidates.length && { disabled: true, title: 'A failover needs a replica that is in sync.' };
	return [
		h('a.button', { href: `#/objects/${path(c.name)}` }, 'Browse objects'),
		button('Scale', () => scaleCluster(c), { needs: 'admin' }),
		button('Memory', () => limitCluster(c), { needs: 'admin' }),
		button('Fail over', () => failOver(c, candidates), { needs: 'admin', ...impossible }),
	];
}

function memberTable(members, uses) {
	return table('Members', [['ID'], ['State'], ['Role'], ['Node'], ['URL', 'url'], ['Memory', 'wide'], ['Lag', 'n']], members.map((m) => {
		const use = uses.find((u) => u.framedb_id === m.framedb_id);
		const lag = use?.lag_bytes === undefined ? 'unknown' : bytes(use.lag_bytes);
		return [instanceLink(m.framedb_id), [health(m), reason(m)], m.role, m.node, m.url, memoryBar(use), m.role !== 'master' && lag];
	}));
}

const settings = (c) => facts([
	['Quorum', `${c.quorum} of ${count(c.replicas, 'Sentinel')}`],
	['Backup', c.backup ? 'on: each member also writes to disk' : 'off: the data is only in memory'],
	['Node tag', c.across_nodes ? `${c.node_tag}, each member on another node` : c.node_tag],
	['Owner', c.status.owner ?? 'none'],
	c.status.stable_address && ['Stable address', stableURL(c)],
	['Last loss', lastLoss(c.status)],
]);

function lastLoss({ data_loss: whole, partial_loss: partial }) {
	if (partial && (!whole || Date.parse(partial.at) > Date.parse(whole.at))) {
		return `${date(partial.at)}: went on with the data of ${partial.master}, which may lack writes`;
	}
	if (!whole) return 'none recorded';

	const event = `${whole.recreated ? 'was recreated' : 'restarted'} empty${whole.planned ? ' after a drain' : ''}`;
	return `${date(whole.at)}: ${event}${whole.keys < 0 ? '' : `, and lost ${count(whole.keys, 'key')}`}`;
}

function mappings(sources) {
	if (!sources.length) return h('p.pad', 'No source writes to this cluster.');

	const rows = sources.slice(0, maxMappings).map((s) => [h('a', { href: sourceAddress(s.source_id, s.node_tag) }, s.source_id), s.node_tag]);
	return [
		table('Mappings', [['Source', 'most'], ['Node tag']], rows),
		sources.length > maxMappings && h('p.pad', `These are the first ${maxMappings} of ${count(sources.length, 'mapping')}.`),
	];
}
