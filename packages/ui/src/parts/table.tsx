import type { ComponentChildren } from "preact";

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** Text is aligned left and may wrap. Other columns hold numbers. */
  readonly isText?: boolean;
}

/** A table that scrolls sideways in a narrow window. */
export function Table<Row>(props: {
  readonly title: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
}) {
  const { title, columns, rows } = props;
  const classOf = ({ isText }: Column<Row>) => (isText === true ? "text" : "number");
  return (
    <div class="table">
      <table>
        <caption>{title}</caption>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.title} scope="col" class={classOf(column)}>
                {column.title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, i) => (
            <tr key={i}>
              {columns.map((column) => (
                <td key={column.title} class={classOf(column)}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length === 0 ? <p class="quiet">None.</p> : null}
    </div>
  );
}

/** A part of a whole, as a bar and in per cent. */
export function Share({ part, whole }: { readonly part: number; readonly whole: number }) {
  const percent = whole === 0 ? 0 : (100 * part) / whole;
  return (
    <>
      <span class="share" style={{ "--share": `${percent}%` }} aria-hidden="true" />
      <span class="percent">{percent > 0 && percent < 0.5 ? "<1" : Math.round(percent)} %</span>
    </>
  );
}
