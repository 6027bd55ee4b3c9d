import { parseCount } from './scalars.ts'

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']
const PREFIXES = 'kmgtp'
const PREFIXED = /^(\d+(?:\.\d+)?|\.\d+)\s*([kmgtp])i?b?$/

/**
 * Parses a number of bytes: `512`, `512B`, `100M`, `50gb`, `1.5 GiB`, `10Gi`. Units are case-insensitive
 * and always powers of 1024.
 */
export function parseSize(text: string): number | undefined {
  const lower = text.trim().toLowerCase()
  const [, number, prefix] = PREFIXED.exec(lower) ?? []
  if (prefix === undefined) return parseCount(lower.replace(/b(?:ytes?)?$/, ''))
  const bytes = Math.round(Number(number) * 1024 ** (PREFIXES.indexOf(prefix) + 1))
  return Number.isSafeInteger(bytes) ? bytes : undefined
}

/** Formats bytes for display, rounded: `512 B`, `1.5 KiB`, `20 GiB`. */
export function formatSize(bytes: number): string {
  let value = bytes
  let unit = 0
  while (Math.round(Math.abs(value)) >= 1024 && unit < UNITS.length - 1) {
    value /= 1024
    unit += 1
  }
  return `${Number(value.toFixed(Math.abs(value) < 10 ? 1 : 0))} ${UNITS[unit]!}`
}
