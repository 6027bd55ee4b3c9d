import { offsetsOf } from '@tsq/nsqd/schedule-definition'

/** Shows a time on a zone's clock, by the rules that nsqd uses. Node's own may be outdated. */
export function inZone(time: string | number, zone = 'UTC'): string {
  const ms = new Date(time).getTime()
  const local = new Date(ms + offsetsOf(zone)(ms)).toISOString()
  return `${local.slice(0, 10)} ${local.slice(11, 19)} ${zone}`
}
