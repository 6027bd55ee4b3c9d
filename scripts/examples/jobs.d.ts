// Names from the reader's own program that the guides to jobs use.

declare function findOrder(id: unknown): Promise<{ readonly isPaid: boolean } | undefined>
declare function sendReceipt(order: object): Promise<void>
declare function download(url: unknown, options: { readonly signal: AbortSignal }): Promise<void>
declare function loadCheckpoint(id: string): Promise<number>
declare function saveCheckpoint(id: string, page: number): Promise<void>
declare function exportPage(page: number): Promise<void>
