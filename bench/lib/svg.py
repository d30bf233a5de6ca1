"""Bar charts as SVG, without a library. A bar is the median of the rounds, and a whisker spans their minimum and maximum."""
from statistics import median
from xml.sax.saxutils import escape

COLOURS = {"Fairlead": "#2f6fb5", "etcd": "#c8792b"}
LABEL_WIDTH, BAR_WIDTH, VALUE_WIDTH = 250, 420, 110
BAR_HEIGHT, BAR_GAP, ROW_GAP, TOP, BOTTOM = 16, 3, 14, 62, 16
# The card has its own background, so it stays readable where the page's theme differs from the browser's.
CARD_STYLE = """<style>
.card{fill:#f6f8fa;stroke:#d1d9e0} text{fill:#1f2328} .note{fill:#59636e} .Fairlead{fill:#0969da} .etcd{fill:#9aa4af}
.spread{stroke:#1f2328}
@media (prefers-color-scheme: dark) {
.card{fill:#151b23;stroke:#3d444d} text{fill:#f0f6fc} .note{fill:#9198a1} .Fairlead{fill:#4493f8} .etcd{fill:#59636e}
.spread{stroke:#f0f6fc}
}
</style>"""


def number(value):
    if value >= 100:
        return f"{value:,.0f}"
    return f"{value:.3g}"


def head(title, width, height):
    return [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
            f'viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="13" role="img">',
            f"<title>{escape(title)}</title>",
            f'<rect width="{width}" height="{height}" fill="#ffffff"/>',
            f'<text x="16" y="24" font-size="16" font-weight="bold" fill="#222">{escape(title)}</text>']


def whisker(left, y, values, scale):
    """Draws the spread over the horizontal bar that starts at (left, y). A single round has none."""
    low, high = left + min(values) * scale, left + max(values) * scale
    return [f'<path d="M{low:.1f} {y + 4}v8m0 -4H{high:.1f}m0 -4v8" stroke="#222" fill="none"/>'] if len(values) > 1 else []


def card(caption, panels):
    """Draws a pair of columns for each panel: (title, unit, {contender: rounds}, median or mean). Each pair has its own scale from zero."""
    width, height, floor, tallest, column = 720, 200, 148, 86, 48
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" '
           'font-family="Helvetica, Arial, sans-serif" font-size="12" text-anchor="middle" role="img">',
           f"<title>{escape(caption)}</title>", CARD_STYLE,
           f'<rect class="card" x="0.5" y="0.5" width="{width - 1}" height="{height - 1}" rx="8"/>']
    for index, (title, unit, values, center) in enumerate(panels):
        middle = (index + 0.5) * width / len(panels)
        out.append(f'<text x="{middle:g}" y="28" font-size="14" font-weight="bold">{escape(title)}</text>')
        for x, (name, rounds) in zip((middle - 31, middle + 31), values.items(), strict=True):
            value, scale = center(rounds), tallest / max(map(max, values.values()))
            size, low, high = value * scale, floor - min(rounds) * scale, floor - max(rounds) * scale
            out += [f'<rect class="{name}" x="{x - column / 2:g}" y="{floor - size:.1f}" width="{column}" height="{size:.1f}" rx="2"/>',
                    f'<text x="{x:g}" y="{high - 6:.1f}">{number(value)} {escape(unit)}</text>',
                    f'<text class="note" x="{x:g}" y="{floor + 15}">{name}</text>']
            if len(rounds) > 1:
                out.append(f'<path class="spread" d="M{x - 5:g} {low:.1f}h10m-5 0V{high:.1f}m-5 0h10" fill="none"/>')
    out += [f'<text class="note" x="{width // 2}" y="{height - 12}" font-size="11">{escape(caption)}</text>', "</svg>"]
    return "\n".join(out) + "\n"


def shares(title, unit, rows):
    """rows: [(label, ratio, the ratio of each round, most)]: a bar for each ratio, and a line where `most` is."""
    label_width, row_height = 430, BAR_HEIGHT + 8
    longest = max([1.1] + [max(*rounds, most) for _, _, rounds, most in rows])
    width, height = label_width + BAR_WIDTH + VALUE_WIDTH, TOP + len(rows) * row_height + BOTTOM
    out = head(title, width, height)
    out.append(f'<text x="16" y="47" fill="#777">{escape(unit)}</text>')
    for index, (label, ratio, rounds, most) in enumerate(rows):
        y = TOP + index * row_height
        length, limit, end = (max(1.0, value / longest * BAR_WIDTH) for value in (ratio, most, max(*rounds, most)))
        colour = COLOURS["Fairlead"] if ratio <= most else "#b03030"
        out.append(f'<text x="{label_width - 10}" y="{y + 13}" text-anchor="end" fill="#222">{escape(label)}</text>')
        out.append(f'<rect x="{label_width}" y="{y}" width="{length:.1f}" height="{BAR_HEIGHT}" fill="{colour}"/>')
        out.append(f'<rect x="{label_width + limit:.1f}" y="{y - 3}" width="2" height="{BAR_HEIGHT + 6}" fill="#222"/>')
        out += whisker(label_width, y, rounds, BAR_WIDTH / longest)
        out.append(f'<text x="{label_width + end + 8:.1f}" y="{y + 13}" fill="#444">{ratio * 100:.0f} %</text>')
    out.append("</svg>")
    return "\n".join(out) + "\n"


def bars(title, unit, rows):
    """rows: [(label, {contender: rounds})]; returns the text of the file."""
    names = list(COLOURS)
    most = max((max(v) for _, values in rows for v in values.values()), default=1) or 1
    row_height = len(names) * (BAR_HEIGHT + BAR_GAP) + ROW_GAP
    width, height = LABEL_WIDTH + BAR_WIDTH + VALUE_WIDTH, TOP + len(rows) * row_height + BOTTOM
    out = head(title, width, height)
    x = 16
    for name in names:
        out.append(f'<rect x="{x}" y="36" width="12" height="12" fill="{COLOURS[name]}"/>')
        out.append(f'<text x="{x + 17}" y="47" fill="#444">{escape(name)}</text>')
        x += 30 + 8 * len(name)
    out.append(f'<text x="{x + 10}" y="47" fill="#777">{escape(unit)}</text>')
    for index, (label, values) in enumerate(rows):
        y = TOP + index * row_height
        middle = y + len(names) * (BAR_HEIGHT + BAR_GAP) / 2 + 3
        out.append(f'<text x="{LABEL_WIDTH - 10}" y="{middle:.0f}" text-anchor="end" fill="#222">{escape(label)}</text>')
        for name in names:
            if name in values:
                length, end = (max(1.0, value / most * BAR_WIDTH) for value in (median(values[name]), max(values[name])))
                out.append(f'<rect x="{LABEL_WIDTH}" y="{y}" width="{length:.1f}" height="{BAR_HEIGHT}" '
                           f'fill="{COLOURS[name]}"/>')
                out += whisker(LABEL_WIDTH, y, values[name], BAR_WIDTH / most)
                out.append(f'<text x="{LABEL_WIDTH + end + 6:.1f}" y="{y + 13}" fill="#444">'
                           f"{number(median(values[name]))}</text>")
            y += BAR_HEIGHT + BAR_GAP
    out.append("</svg>")
    return "\n".join(out) + "\n"
