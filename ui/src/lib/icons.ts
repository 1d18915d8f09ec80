// Icons, as stroked paths on a grid of 16 by 16.

const circle = (x: number, y: number, r: number) =>
  `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;
const RING = circle(8, 8, 6.25);

export const ICONS = {
  "arrow-right": "M2.5 8h11M9.5 4l4 4-4 4",
  batch: "M2 7h12v7H2zM3.5 4.5h9M5 2h6",
  calendar: "M2 3.5h12V14H2zM2 7h12M5 2v3M11 2v3",
  cancel: `${RING}M3.7 12.3l8.6-8.6`,
  check: `${RING}M5.3 8.2l1.9 1.9 3.5-4`,
  "chevron-down": "M4 6l4 4 4-4",
  "chevron-left": "M10 4L6 8l4 4",
  "chevron-right": "M6 4l4 4-4 4",
  circle: circle(8, 8, 5),
  clock: `${RING}M8 4.7V8l2.3 1.5`,
  close: "M4 4l8 8M12 4l-8 8",
  cluster: "M2 2.5h12v4.3H2zM2 9.2h12v4.3H2zM4.5 4.65h.5M4.5 11.35h.5",
  copy: "M5.5 5.5H14V14H5.5zM2 10.5V2h8.5",
  download: "M8 2v8M4.5 7L8 10.5 11.5 7M2.5 13.5h11",
  error: `${RING}M6 6l4 4M10 6l-4 4`,
  external: "M6.5 3.5h-4v10h10v-4M9.5 2H14v4.5M14 2L8 8",
  gauge: "M3.2 13a6.25 6.25 0 1 1 9.6 0zM8 9.5l2.5-3",
  help: `${RING}M6.2 6.4a1.8 1.8 0 1 1 2.6 1.6Q8 8.4 8 9M8 11.3v.1`,
  info: `${RING}M8 7.5V11M8 5v.1`,
  list: "M6 4h8M6 8h8M6 12h8M2 4h1M2 8h1M2 12h1",
  menu: "M2 4h12M2 8h12M2 12h12",
  minus: "M3 8h10",
  overview: "M1.5 8.5h3l2-5.5 3 10 2-4.5h3",
  pause: `${RING}M6.4 5.8v4.4M9.6 5.8v4.4`,
  play: `${RING}M6.7 5.7v4.6L10.4 8z`,
  plus: "M3 8h10M8 3v10",
  queue: "M2 4v8M5.5 4v8M9 8h5.5M12 5.5L14.5 8 12 10.5",
  retry: "M13.3 9.5A5.5 5.5 0 1 1 13 5.7M13.5 2v4h-4",
  search: `${circle(7, 7, 4.5)}M10.4 10.4L14 14`,
  skip: "M3.5 4l4 4-4 4M8.5 4l4 4-4 4",
  undo: "M5.5 2.5l-3 3 3 3M2.5 5.5h7a4 4 0 0 1 0 8H6",
  user: `${circle(8, 5, 2.75)}M2.5 14a5.7 4.8 0 0 1 11 0`,
  warning: "M8 2l6.5 11.5h-13zM8 6.5V9M8 11.3v.1",
  webhook: "M1.5 8h9M7.5 5l3 3-3 3M6 2h8v12H6",
  worker: "M4 5h8v2.5a4 4 0 0 1-8 0zM6 2v3M10 2v3M8 11.5v3",
  workflow: "M6 1.5h4v4H6zM2 10.5h4v4H2zM10 10.5h4v4h-4zM8 5.5V8M4 10.5V8h8v2.5",
};

export type IconName = keyof typeof ICONS;
