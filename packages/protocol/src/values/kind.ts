/** The kinds of values that users type. Every flag, setting and parameter of one kind takes the same spellings. */
export type ValueKind = 'duration' | 'time' | 'integer' | 'number' | 'size' | 'rate' | 'filter'
