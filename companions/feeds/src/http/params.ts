import { invalidEscapesIn, suggestion } from '@tsq/daemon'

import { describe } from '../activity/activity.ts'
import { refuse } from '../feed-error.ts'
import { unpackQuery } from './clients/go-paging.ts'
import { knownName, parseFlag } from './clients/spellings.ts'

/** Stream's clients send these with every request. */
const COMMON = ['api_key', 'location']
/** Browser libraries add these to keep a response out of caches: jQuery sends `_=<time>`. */
const CACHE_BUSTER = /^_*(?:_|t|ts|cb|timestamp|rand|random|no_?cache|cache_?bust(?:er)?)$/i
/** JavaScript sends a list as `name[]=…` or `name[0]=…`, and an object as `name[key]=…`. */
const BRACKETS = /^(\w+)\[(.*)\]$/

/** The values of a parameter under one of its spellings. */
interface Spelling {
  readonly written: string
  readonly values: [key: string, value: string][]
}

/** The query of a request. Its methods take the documented name of a parameter, and find it in any spelling. */
export class Params {
  /** By documented name. That spelling comes first. */
  readonly #spellings = new Map<string, Spelling[]>()
  /** The given parameters that have not had an effect so far, as they were written. */
  readonly unused = new Set<string>()

  /** @throws {FeedError} `InputException` for a parameter that is not in `known` */
  constructor(url: string, known: readonly string[]) {
    const start = url.indexOf('?')
    if (start === -1) return
    const problem = invalidEscapesIn(url.slice(start + 1))
    if (problem !== undefined) refuse(problem)
    for (const [whole, value] of unpackQuery(url.slice(start + 1))) {
      const [, written = whole, key = ''] = BRACKETS.exec(whole) ?? []
      const isCommon = COMMON.includes(written)
      const name = isCommon ? written : knownName(written, known)
      if (name === undefined) {
        if (CACHE_BUSTER.test(written)) continue
        refuseName('parameter', written, known)
      }
      // Python sends an empty value for an unset option.
      if (value === '') continue
      if (!isCommon) this.unused.add(written)
      this.#add(name, written, key, value)
    }
  }

  #add(name: string, written: string, key: string, value: string): void {
    const spellings = this.#spellings.get(name) ?? []
    this.#spellings.set(name, spellings)
    const found = spellings.find((one) => one.written === written)
    if (found !== undefined) found.values.push([key, value])
    else spellings[written === name ? 'unshift' : 'push']({ written, values: [[key, value]] })
  }

  /** Returns the spellings of a parameter, and marks them as used. */
  #use(name: string): readonly Spelling[] {
    const spellings = this.#spellings.get(name) ?? []
    for (const { written } of spellings) this.unused.delete(written)
    return spellings
  }

  /** Marks parameters that were read, to validate them, as having had no effect. */
  ignore(...names: readonly string[]): void {
    for (const name of names) {
      for (const { written } of this.#spellings.get(name) ?? []) this.unused.add(written)
    }
  }

  /** An empty value counts as absent. If spellings disagree, only the first has an effect. */
  text(name: string): string | undefined {
    const spellings = this.#use(name)
    const text = spellings[0] && singleValue(spellings[0])
    for (const { written, values } of spellings) {
      if (values[0]![1] !== text) this.unused.add(written)
    }
    return text
  }

  /** Values separated by commas, or a repeated parameter. */
  list(name: string): string[] {
    return this.#use(name)
      .flatMap(({ values }) => values.flatMap(([, value]) => value.split(',')))
      .filter(Boolean)
  }

  /** JSON, also if the client sent a flat object as `name[key]=value`. */
  json(name: string): string | undefined {
    const { written = name, values = [] } = this.#spellings.get(name)?.[0] ?? {}
    if (values.every(([key]) => key === '')) return this.text(name)
    this.unused.delete(written)
    return JSON.stringify(Object.fromEntries(values.map(([key, text]) => [key, scalarOf(text)])))
  }

  /** True if it is true in any spelling. */
  flag(name: string): boolean {
    const flags = this.#use(name).map((spelling) => {
      const text = singleValue(spelling)
      return (
        parseFlag(text) ??
        refuse(`${spelling.written} must be true or false, not ${describe(text)}`)
      )
    })
    return flags.includes(true)
  }

  count(name: string, fallback: number, max = Number.MAX_SAFE_INTEGER): number {
    const text = this.text(name)
    if (text === undefined) return fallback
    if (!/^\d+$/.test(text)) refuse(`${name} must be a non-negative integer, not ${describe(text)}`)
    return Number(text) <= max
      ? Number(text)
      : refuse(`${name} ${text} is too large, the limit is ${max}`)
  }

  /** The given ones of these parameters as `&name=value`, to repeat them in the address of the next page. */
  repeat(names: readonly string[]): string {
    let query = ''
    for (const name of names) {
      for (const { written, values } of this.#spellings.get(name) ?? []) {
        const distinct = new Set(values.map(([, value]) => value))
        query += `&${written}=${encodeURIComponent([...distinct].join(','))}`
      }
    }
    return query
  }
}

function singleValue({ written, values }: Spelling): string {
  const [, first] = values[0]!
  const isSingle = values.every(([key, value]) => key === '' && value === first)
  return isSingle ? first : refuse(`${written} must have a single value`)
}

function scalarOf(text: string): unknown {
  if (text === 'true' || text === 'false') return text === 'true'
  return /^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$/.test(text) ? Number(text) : text
}

/** @throws {FeedError} `InputException` */
export function refuseName(what: string, name: string, known: readonly string[]): never {
  const hint = suggestion(name, known)
  return refuse(`unsupported ${what} ${describe(name)}${hint}`)
}
