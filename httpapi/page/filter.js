// The filter of a job's view, which is in the address.
import { query, setQuery } from './address.js';
import { clamp } from './scale.js';

// filter returns the `label`, the lowest `score` in whole hundredths, and whether only failures are shown, perhaps of one `cause`.
export function filter() {
	const { label = '', score, failed, cause } = query();
	return { label: failed ? '' : label, score: Math.round(100 * clamp(Number(score) || 0, 0, 1)) / 100, failed: Boolean(failed), cause };
}

export const chooseLabel = (label) => setQuery({ label: label || undefined, failed: undefined, cause: undefined });
export const chooseScore = (score) => setQuery({ score: score || undefined });
export const chooseFailures = (only, cause) => setQuery({ label: undefined, failed: only || undefined, cause });
