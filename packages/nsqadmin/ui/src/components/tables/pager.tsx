// Pages through a list by the server's cursors.

import { Button, Row } from '@tsq/ui'

import { useParams } from '../../state/location.ts'
import { useRemembered } from '../../state/use-remembered.ts'

export interface Paging {
  /** From 1. */
  readonly number: number
  /** The cursor of the current page; undefined for the first. */
  readonly after: string | undefined
  readonly back: () => void
  readonly forward: (next: string) => void
}

/** The page's number is in the address, so that Back returns to it. The cursors are too long for that. */
export function usePaging(list: readonly unknown[]): Paging {
  const [params, change] = useParams()
  const [cursors, setCursors] = useRemembered<readonly string[]>(['cursors', ...list], [])
  const wanted = Number(params.get('p'))
  const number = cursors[wanted - 2] === undefined ? 1 : wanted
  const go = (to: number): void => change({ p: to === 1 ? undefined : String(to) })
  return {
    number,
    after: cursors[number - 2],
    back: () => go(number - 1),
    forward(next) {
      setCursors([...cursors.slice(0, number - 1), next])
      go(number + 1)
    },
  }
}

interface PagerProps {
  readonly paging: Paging
  readonly next: string | undefined
  /** Whether `next` is still that of the previous page. The button stays enabled, to keep the focus. */
  readonly isBusy: boolean
}

/** It belongs above its list, where the keyboard reaches it first. */
export function Pager({ paging, next, isBusy }: PagerProps) {
  if (paging.number === 1 && next === undefined && !isBusy) return undefined
  return (
    <Row>
      <Button disabled={paging.number === 1} onClick={paging.back}>
        Previous page
      </Button>
      <Button disabled={next === undefined} onClick={() => isBusy || paging.forward(next!)}>
        Next page
      </Button>
    </Row>
  )
}
