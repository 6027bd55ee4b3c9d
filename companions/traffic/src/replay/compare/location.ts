// Compares where two responses send their client.

import { MASK } from '../../fields/redaction.ts'
import { type Site, withoutAddresses, withoutPrefixes } from './origins.ts'

const OWN_HOST = 'own.invalid'

/**
 * Returns the parts in which two values of Location differ: the name of a parameter, or '' for the rest.
 *
 * @param base the path of the request
 */
export function locationDifferences(
  recorded: string,
  replayed: string,
  base: string,
  site: Site,
): { readonly name: string; readonly isAbsent: boolean }[] {
  const [one, other] = [recorded, replayed].map((url) => partsOf(url, base, site)) as [Parts, Parts]
  if (!matches(...withoutAddresses(one.place, other.place, site)))
    return [{ name: '', isAbsent: false }]
  const valueOf = ({ parameters }: Parts, name: string): string => parameters.getAll(name).join('&')
  return [...new Set([...one.parameters.keys(), ...other.parameters.keys()])].flatMap((name) => {
    const isInBoth = one.parameters.has(name) && other.parameters.has(name)
    if (isInBoth && matches(...withoutAddresses(valueOf(one, name), valueOf(other, name), site)))
      return []
    return [{ name, isAbsent: !other.parameters.has(name) }]
  })
}

/** Whether two texts are equal, where `***` in the recorded one stands for any one value. */
export function matches(recorded: string, replayed: string): boolean {
  if (recorded === replayed || recorded === MASK) return true
  const [parts, others] = [recorded, replayed].map((text) => text.split(/([/?#&=])/)) as [
    string[],
    string[],
  ]
  return (
    parts.length === others.length && parts.every((part, i) => part === MASK || part === others[i])
  )
}

interface Parts {
  readonly place: string
  readonly parameters: URLSearchParams
}

function partsOf(location: string, base: string, site: Site): Parts {
  const from = `${site.isBehindTls === true ? 'https' : 'http'}://${OWN_HOST}${base}`
  if (!URL.canParse(location, from)) return { place: location, parameters: new URLSearchParams() }
  const { protocol, host, pathname, search, hash } = new URL(location, from)
  const place =
    host === OWN_HOST ? withoutPrefixes(pathname, site) : `${protocol}//${host}${pathname}`
  // OAuth puts parameters into the fragment.
  const hasParameters = hash.includes('=')
  return {
    place: place + (hasParameters ? '' : hash),
    parameters: new URLSearchParams(hasParameters ? `${search}&${hash.slice(1)}` : search),
  }
}
