// SPDX-License-Identifier: Apache-2.0

extension StatusPage {
  /// Sizes are in `rem`, and the root size grows with the window, so a wall display needs no zoom.
  static let style: HTML = """
    :root{color-scheme:light dark;font-size:clamp(.9375rem,.94vw,2.5rem);
    --page:#f3f5f8;--card:#fff;--text:#1b2430;--dim:#566273;--rule:#d9dee6;
    --blue:#1f63d6;--violet:#8a3fc7;--good:#15733a;--warning:#8a5700;--bad:#c0202c}
    @media(prefers-color-scheme:dark){:root{
    --page:#0e131a;--card:#181f29;--text:#e8edf4;--dim:#9ba8b9;--rule:#303a48;
    --blue:#62a4ff;--violet:#d0a0ff;--good:#56d180;--warning:#f2bb4b;--bad:#ff8585}}
    .good{--tone:var(--good)}.warning{--tone:var(--warning)}.bad{--tone:var(--bad)}
    *{box-sizing:border-box;margin:0;padding:0;min-width:0}
    body{font:1rem/1.4 system-ui,sans-serif;font-variant-numeric:tabular-nums;max-width:100rem;
    margin:auto;padding:.9rem 1.2rem;background:var(--page);color:var(--text);overflow-wrap:anywhere}
    a{color:inherit}li{list-style:none}h2{font-size:1rem}.dim,dt{color:var(--dim)}
    main,main>section:not(.banner),.charts{display:grid;gap:.7rem}
    main>section>h2{margin-top:.4rem}footer{margin-top:1rem;font-size:.85rem}
    .card{background:var(--card);border:1px solid var(--rule);border-radius:.6rem;padding:.7rem 1rem}

    header{display:flex;flex-wrap:wrap;align-items:baseline;gap:.1rem 1.6rem;margin-bottom:.7rem;
    color:var(--dim)}
    header b,.brand{color:var(--text);font-size:1.3rem;font-weight:700}
    .brand{color:var(--blue)}.clock{margin-left:auto;font-size:.9rem}

    .banner{display:flex;flex-wrap:wrap;align-items:center;gap:.3rem 1rem;padding:.9rem 1.3rem;
    border-radius:.6rem;color:#fff;background:#15733a}
    .banner.warning{background:#f2bb4b;color:#231a05}.banner.bad{background:#c0202c}
    .banner>span,h1{font-size:2.8rem;line-height:1.15;font-weight:700}h1{margin-right:1rem}
    .banner>div{flex:1 1 24rem;font-size:1.1rem}
    .notice{padding:.5rem 1rem;border:1px solid var(--tone);border-radius:.6rem;color:var(--tone);
    background:var(--card);font-weight:600}

    .tiles{display:grid;grid-template-columns:repeat(6,1fr);gap:.7rem}
    .tiles dt{font-size:.85rem}.tiles dd{font-size:1.9rem;line-height:1.2;font-weight:700}
    .columns{display:grid;grid-template-columns:minmax(0,35rem) minmax(50%,1fr);gap:.7rem}

    svg{display:block;width:100%;overflow:visible}text{fill:var(--dim);font-size:.78rem}
    .grid{stroke:var(--rule)}
    .topology{margin:.5rem auto .2rem;max-width:33rem}.topology path{fill:none;stroke:var(--dim)}
    .topology .flow{stroke:var(--blue);stroke-width:2.5}.link{stroke-width:1.5}
    .topology .broken{stroke:var(--dim);stroke-dasharray:3 3}.watch{stroke-dasharray:1.5 3;stroke-width:1.5}
    .frame{fill:var(--page);stroke:var(--rule)}.caption{font-size:12px}
    .node rect{fill:var(--card);stroke:var(--tone);stroke-width:2}
    .node.good rect{stroke:var(--dim);stroke-width:.75}
    .role{font-size:11px;letter-spacing:.06em;text-transform:uppercase}
    .name{font:700 13px ui-monospace,monospace;fill:var(--text)}
    .state{fill:var(--tone);color:var(--tone)}.node .state{font-size:12.5px}

    .charts .card{display:flex;flex-direction:column}
    .heading,.legend{display:flex;flex-wrap:wrap;justify-content:space-between;gap:0 1rem}
    .legend{font-size:.85rem;color:var(--dim);align-items:center;justify-content:start}
    .key{display:inline-block;width:1.2rem;margin-right:.35rem;vertical-align:middle}
    .key.solid{border-top:3px solid var(--blue)}.key.dashed{border-top:3px dotted var(--violet)}
    .key.failed{border-top:3px dashed var(--bad)}
    .key.pause{height:.8rem;background:#f2bb4b59}rect.pause{fill:#f2bb4b59;shape-rendering:crispEdges}
    .chart{flex:1;min-height:6rem;margin:.9rem .9rem 1.4rem 3.5rem}
    .chart,.waterfall>div{position:relative}.chart>svg,.waterfall svg{position:absolute;height:100%}
    .line{fill:none;stroke:var(--blue);stroke-width:.15rem;stroke-linecap:round;
    stroke-linejoin:round;vector-effect:non-scaling-stroke}
    .line.dashed{stroke:var(--violet);stroke-dasharray:.2rem .3rem}
    .line.failed{stroke:var(--bad);stroke-dasharray:.5rem .3rem}

    .failover{display:grid;grid-template-columns:minmax(0,34rem) minmax(50%,1fr);gap:.7rem 1.7rem}
    h3{font-size:1.1rem;display:flex;flex-wrap:wrap;align-items:center;gap:.2rem .7rem}
    .badge{font-size:.8rem;padding:.1rem .6rem;border:1px solid;border-radius:1rem;color:var(--tone)}
    .failover p,.failover dl,table{font-size:.9rem}
    .failover dl{display:grid;grid-template-columns:5rem 1fr;gap:.2rem .5rem;margin-top:.6rem}
    .waterfall{display:grid;grid-template-columns:15rem 1fr;gap:1.2rem;align-self:start;
    margin:0 1.2rem 1.3rem 0;font-size:.88rem}
    .waterfall li{display:flex;justify-content:space-between;line-height:1.45rem;white-space:nowrap}
    .bar{stroke:var(--blue);stroke-width:.55rem;opacity:.35}circle{fill:var(--blue);r:.3rem}

    table{width:100%;border-collapse:collapse}td,th{padding:.3rem 1rem .3rem 0;text-align:left}
    thead th{color:var(--dim);font-weight:400}tbody tr{border-top:1px solid var(--rule)}
    .charts.wide{grid-template-columns:1fr 1fr}h2 .dim{font-weight:400;margin-left:.4rem}
    .sessions td{overflow-wrap:anywhere}
    .shards{table-layout:fixed}.shards td,.shards th{vertical-align:baseline}
    .shards thead th:nth-child(1){width:3.8rem}.shards thead th:nth-child(2){width:9.5rem}
    .shards thead th:nth-child(3){width:17%}.shards thead th:nth-child(4){width:26%}
    .shards span{display:inline-block}

    @media(max-width:60rem){.columns,.failover{grid-template-columns:1fr}
    .tiles{grid-template-columns:repeat(3,1fr)}}
    @media(max-width:48rem){.charts.wide{grid-template-columns:1fr}
    .shards thead{display:none}.shards tbody tr:first-child{border:0}
    .shards tbody tr{display:grid;grid-template-columns:5.4rem 1fr;padding:.4rem 0}
    .shards td,.shards th{padding:0}.shards th::before{content:attr(data-label) " "}
    .shards td[data-label]{grid-column:1/-1;padding-left:5.4rem;position:relative}
    .shards td[data-label]::before{content:attr(data-label);position:absolute;left:0;
    color:var(--dim)}}
    @media(max-width:36rem){body{padding:.7rem}.card{padding:.6rem .7rem}
    header{gap:0 1rem}header b{font-size:1rem}.brand{width:100%}.clock{margin:0;width:100%}
    .banner{padding:.8rem;gap:.3rem .6rem}.banner>span,h1{font-size:1.7rem}h1{flex:1;margin:0}
    .banner>div{flex-basis:100%;font-size:1rem}
    .tiles{grid-template-columns:1fr 1fr}.tiles dd{font-size:1.5rem}
    .topology{width:calc(100% + .8rem);margin-inline:-.4rem}
    .chart text{font-size:.7rem}.tick1,.tick2,.tick3{display:none}
    .waterfall{grid-template-columns:13.6rem 1fr;gap:.8rem;font-size:.8rem}
    .sessions td{width:100%}.sessions td::before{content:attr(data-label) " ";color:var(--dim)}
    thead{display:none}tbody tr{display:flex;flex-wrap:wrap;padding:.4rem 0}
    tbody tr:first-child{border:0}td,th{padding:0 .6rem 0 0}td.state,td.dim{width:100%}}
    """
}
