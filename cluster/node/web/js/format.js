// Formatting numbers, sizes and times.

const NO_VALUE = '–';

const KB = { name: 'KB', bytes: 2 ** 10 };
const MB = { name: 'MB', bytes: 2 ** 20 };
const GB = { name: 'GB', bytes: 2 ** 30 };

const CLOCK_FORMAT = { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' };

// formatMinute and formatSecond return the local time of day, such as 14:05 and 14:05:09.
const formatMinute = unixMs => new Date(unixMs).toLocaleTimeString([], CLOCK_FORMAT);
const formatSecond = unixMs => new Date(unixMs).toLocaleTimeString([], { ...CLOCK_FORMAT, second: '2-digit' });

function formatDuration(seconds) {
	const days = Math.floor(seconds / 86400);
	const hours = Math.floor(seconds / 3600) % 24;
	const minutes = Math.floor(seconds / 60) % 60;

	if (days) return `${days} d ${hours} h`;
	if (hours) return `${hours} h ${minutes} min`;
	if (minutes) return `${minutes} min`;
	return `${Math.floor(seconds)} s`;
}

// formatAsMs omits the decimal from values that round to 100 ms or more.
const formatAsMs = usec => (usec / 1000).toFixed(usec < 99950 ? 1 : 0);

const formatCount = value => Math.round(value).toLocaleString('en');

const formatList = words => new Intl.ListFormat('en-GB').format(words);

// formatFigure gives decimals only to fractions below 100. The value may be null.
function formatFigure(value, decimals = 1) {
	if (value === null) return NO_VALUE;
	return value < 100 && !Number.isInteger(value) ? value.toFixed(decimals) : formatCount(value);
}

// formatShort returns at most three significant digits, such as 12.3 k.
function formatShort(value) {
	const inUnitsOf = size => String(Number((value / size).toPrecision(3)));

	if (value >= 1e9) return inUnitsOf(1e9) + ' G';
	if (value >= 1e6) return inUnitsOf(1e6) + ' M';
	if (value >= 1e3) return inUnitsOf(1e3) + ' k';
	return inUnitsOf(1);
}

// formatWithUnit is like formatShort, but puts no prefix before a unit such as ' KB', which has its own.
const formatWithUnit = (value, unit) => (unit && value >= 1e3 ? Math.round(value) : formatShort(value)) + unit;

function formatBytes(bytes) {
	const unit = [GB, MB, KB].find(unit => bytes >= unit.bytes);
	if (!unit) return bytes + ' bytes';

	const amount = bytes / unit.bytes;
	return amount.toFixed(amount < 10 ? 1 : 0) + ' ' + unit.name;
}

// commonUnit returns the unit for a column or a chart with the given sizes in bytes.
const commonUnit = sizes => (sizes.some(bytes => bytes >= GB.bytes) ? GB : MB);

// formatInUnit returns a size without the name of its unit.
function formatInUnit(bytes, unit) {
	const amount = bytes / unit.bytes;
	return amount > 0 && amount < 100 ? amount.toFixed(1) : formatCount(amount);
}
