// Whether the servers have had enough of the recorded data for a run to pass. A row that is newer than
// the snapshot is normal. With an empty database or a wrong URL both servers agree too, and a health
// check still succeeds.

import { detached } from '../../fields/recent-map.ts'
import { whole } from '../../show/units.ts'

/** Further ones are counted together. */
const MAX_ROUTES = 10_000
const MAX_NAMED = 5

/** Counts the requests that succeeded in the recording. */
export class Coverage {
  #tested = 0
  #missing = 0
  /** Whether any request of the route has been tested. */
  readonly #routes = new Map<string, boolean>()

  /** Why the run must not pass, if so. */
  get problem(): string | undefined {
    if (this.#missing > this.#tested)
      return `both servers lack what ${whole(this.#missing)} of ${whole(this.#missing + this.#tested)} requests ask for; check their URLs and their data, or leave requests out with --filter`
    const untested = [...this.#routes].flatMap(([route, isTested]) => (isTested ? [] : [route]))
    if (untested.length === 0) return undefined
    const more = untested.length > MAX_NAMED ? ' and others' : ''
    return `no request was tested of ${untested.slice(0, MAX_NAMED).join(', ')}${more}; if they ask for newer rows than the servers have, update their data or add --accept-unreplayable`
  }

  addTested(route: string): void {
    this.#tested += 1
    this.#mark(route, true)
  }

  addMissing(route: string, isIgnored: boolean): void {
    this.#missing += 1
    if (!isIgnored) this.#mark(route, false)
  }

  #mark(route: string, isTested: boolean): void {
    const name =
      this.#routes.has(route) || this.#routes.size < MAX_ROUTES ? route : '(other routes)'
    if (this.#routes.get(name) !== true) this.#routes.set(detached(name), isTested)
  }
}
