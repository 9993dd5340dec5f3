/** A sparse file that stands for an unchanged part of a disk, so that restic reuses the previous backup's data. */
export type Placeholder = readonly [name: string, bytes: number, mtimeSeconds: number];

export interface Piece {
  readonly name: string;
  readonly offset: number;
  readonly bytes: number;
}

export interface DiskReader extends AsyncDisposable {
  copy(piece: Piece, mtimeSeconds: number, evenZeros: boolean): Promise<boolean>;
}

/** Splits disks into files for a backup, and reassembles them. A simulated host supplies its own implementation. */
export interface Pieces {
  writePlaceholders(folder: string, files: readonly Placeholder[]): Promise<void>;
  openReader(disk: string, folder: string): Promise<DiskReader>;
  pour(order: { folder: string; disk: string; pieces: readonly Piece[] }): Promise<void>;
}
