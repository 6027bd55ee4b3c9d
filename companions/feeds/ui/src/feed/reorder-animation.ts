import { type RefObject, useLayoutEffect, useRef } from 'react'

const DURATION_MS = 420
const EASING = 'cubic-bezier(0.2, 0.8, 0.2, 1)'

/** Animates reordered list items from their current position on screen to their new one. */
export function useReorderAnimation(list: RefObject<HTMLElement | null>): void {
  const places = useRef<ReadonlyMap<Element, number>>(new Map())
  useLayoutEffect(() => {
    const before = places.current
    const children = [...list.current!.children].filter((child) => child instanceof HTMLElement)
    places.current = new Map(children.map((child) => [child, child.offsetTop]))
    if (before.size === 0 || matchMedia('(prefers-reduced-motion: reduce)').matches) return
    for (const child of children) {
      const from = before.get(child)
      const to = places.current.get(child)!
      if (from === to) continue
      const { m42: currentOffset } = new DOMMatrix(getComputedStyle(child).transform)
      for (const animation of child.getAnimations()) animation.cancel()
      const start =
        from === undefined
          ? { opacity: 0, transform: 'translateY(1.5rem)' }
          : { transform: `translateY(${from + currentOffset - to}px)` }
      child.animate([start, {}], { duration: DURATION_MS, easing: EASING })
    }
  })
}
