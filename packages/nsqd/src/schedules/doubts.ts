// Zones and patterns that are valid, but that mean something else where their author may have learned them.

import { ScheduleError } from './error.ts'

/** IANA names of three letters that mean what people expect. Node also takes Java's abbreviations, such as BST for Dhaka. */
const PLAIN_ZONES = new Set('UTC UCT GMT CET EET MET WET HST PRC ROC ROK'.split(' '))
/** Abbreviations that Node reads as the zone that most people mean, although EST and MST then lack daylight saving. */
const USUAL_ZONES = new Set('EST MST PST JST CAT EAT'.split(' '))

export interface Doubt {
  readonly text: string
  /** Whether a new schedule is refused for it. Otherwise, and for a stored one, it is a warning. */
  readonly isAmbiguous: boolean
}

interface Timing {
  readonly cron?: string | undefined
  readonly zone?: string | undefined
}

export function doubtsOf({ cron, zone }: Timing): Doubt[] {
  if (cron === undefined) return []
  return [doubtOfZone(zone ?? 'UTC'), doubtOfPattern(cron)].filter((doubt) => doubt !== undefined)
}

/** What the stored definition has already is accepted again, since applications set their schedules at every start. */
export function checkUnambiguous(definition: Timing, before: Timing | undefined): void {
  const known = new Set(doubtsOf(before ?? {}).map(({ text }) => text))
  const doubt = doubtsOf(definition).find(
    ({ text, isAmbiguous }) => isAmbiguous && !known.has(text),
  )
  if (doubt !== undefined) throw new ScheduleError('INVALID_SCHEDULE', doubt.text)
}

function doubtOfZone(zone: string): Doubt | undefined {
  const [, sign, hours] = /^etc\/gmt([+-])([1-9]\d?)$/i.exec(zone) ?? []
  if (sign !== undefined) {
    const text = `zone ${zone} is ${hours} h ${sign === '+' ? 'behind' : 'ahead of'} UTC: IANA inverts the sign`
    return { text, isAmbiguous: false }
  }
  const name = zone.toUpperCase()
  if (!/^[A-Z]{3}$/.test(name) || PLAIN_ZONES.has(name)) return undefined
  const meaning =
    name === 'EST' || name === 'MST' ? 'a zone without daylight saving' : canonical(zone)
  return {
    text: `zone ${zone} is an abbreviation, which is read as ${meaning}; name an IANA time zone, such as Europe/London or America/New_York`,
    isAmbiguous: !USUAL_ZONES.has(name),
  }
}

function canonical(timeZone: string): string {
  try {
    return new Intl.DateTimeFormat('en-US', { timeZone }).resolvedOptions().timeZone
  } catch {
    // Another node's version of Node has accepted it.
    return 'an unknown zone'
  }
}

/** Whether six fields end with the year, as on AWS. There a day field is `?`, which is our hour or month. */
export function endsWithYear(fields: readonly string[]): boolean {
  return fields.length === 6 && (fields[2] === '?' || fields[4] === '?' || /\d{4}/.test(fields[5]!))
}

export const YEAR_ADVICE =
  'with six fields the first is the second, but this looks like a pattern of AWS, which ends with the year; remove the year, and write days of the week by name'

function doubtOfPattern(cron: string): Doubt | undefined {
  const fields = cron.split(' ')
  if (fields.length < 5) return undefined
  const doubt = (text: string, isAmbiguous = false): Doubt => ({
    text: `cron "${cron}": ${text}`,
    isAmbiguous,
  })
  if (endsWithYear(fields)) return doubt(YEAR_ADVICE, true)
  const days = [fields.at(-3)!, fields.at(-1)!]
  if (days[0] === '?' && /(?:^|[,-])\d/.test(days[1]!)) {
    return doubt(
      'day 1 of the week is Monday here, and Sunday in Quartz and on AWS; write days by name',
    )
  }
  const areBothSet =
    days.every((field) => field !== '*' && field !== '?') && !days[1]!.startsWith('+')
  if (!areBothSet) return undefined
  const others = days.some((field) => field.startsWith('*'))
    ? 'Vixie cron requires both, since one begins with "*"'
    : 'Celery requires both'
  const both = [...fields.slice(0, -1), `+${days[1]}`].join(' ')
  return doubt(
    `it is due when either day field matches. ${others}. To require both, write "${both}"; the first Monday of a month is also mon#1`,
  )
}
