/** Reads a count, seed or duration from a command line. With `Number()`, "10k" would run nothing and pass. */
export function parseNumber(value: string | number | undefined): number {
  if (/^\d+(\.\d+)?$/.test(String(value))) return Number(value)
  throw new Error(`invalid number "${value}": expected digits only, such as 20000`)
}
