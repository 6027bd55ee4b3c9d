const URL_START = /^[a-z][a-z0-9+.-]*:\/\//i
const HOST_PORT_OR_PATH = /^(?:(?:[\w.-]+|\[[^\]]+\]):\d+(?:$|\/)|\/)/

/** Splits a comma-separated list of addresses. A comma inside a password, path or query does not separate. */
export function splitAddresses(list: string): string[] {
  const addresses: string[] = []
  for (const part of list.split(',')) {
    const previous = addresses.at(-1)
    if (previous === undefined || startsAddress(part.trim(), previous)) addresses.push(part)
    else addresses[addresses.length - 1] = `${previous},${part}`
  }
  const found = addresses.map((address) => address.trim()).filter((address) => address !== '')
  // An empty value stays for the option's check to refuse: dropping it could switch authorization off.
  return found.length === 0 ? [list] : found
}

function startsAddress(part: string, previous: string): boolean {
  if (URL_START.test(part)) return true
  if (previous.includes('?')) return false
  if (part.includes('@')) return previous.includes('@')
  return part === '' || HOST_PORT_OR_PATH.test(part) || !previous.includes('/')
}
