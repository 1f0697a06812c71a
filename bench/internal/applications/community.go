package applications

import (
	"strings"

	"github.com/laurocaetano/foxtail/bench/internal/drive"
)

// community has n posts, n feeds of 20 posts, and four leaderboards of n players.
func community(n int) part {
	const boards, feedLength, subscribers = 4, 20, 5
	fillFeed := "RPUSH feed:?" + strings.Repeat(" ?", feedLength)

	return part{
		items: n,
		fill: func(c *drive.Client, i int) {
			c.Send("HSET post:? author ? likes 0 body ?", i, c.Rand.IntN(n), text(c, 300))
			args := []any{i}
			for range feedLength {
				args = append(args, c.Rand.IntN(n))
			}
			c.Send(fillFeed, args...)
			for board := range boards {
				c.Send("ZADD board:? ? player:?", board, c.Rand.IntN(1e6), i)
			}
		},
		workloads: []Workload{
			{"leaderboard", "`ZINCRBY`, then `ZREVRANK` and the top ten in a pipeline", nil, func(c *drive.Client) {
				board, player := c.Rand.IntN(boards), c.Rand.IntN(n)
				c.Do("ZINCRBY board:? ? player:?", board, c.Rand.IntN(1000), player)
				c.Send("ZREVRANK board:? player:?", board, player)
				c.Find("ZREVRANGE board:? 0 9 WITHSCORES", board)
			}},
			{"feed reads", "`LRANGE`, then `HGETALL` of ten posts in a pipeline", nil, func(c *drive.Client) {
				for _, post := range c.Find("LRANGE feed:? 0 9", c.Rand.IntN(n)) {
					c.Send("HGETALL post:?", string(post))
				}
				c.Wait()
			}},
			{"feed fan-out", "`HSET`, and `LPUSH` and `LTRIM` on ten feeds, in a pipeline", nil, func(c *drive.Client) {
				post := c.Rand.IntN(n)
				c.Send("HSET post:? author ? likes 0 body ?", post, c.ID, text(c, 300))
				for range 10 {
					follower := c.Rand.IntN(n)
					c.Send("LPUSH feed:? ?", follower, post)
					c.Send("LTRIM feed:? 0 ?", follower, feedLength-1)
				}
				c.Wait()
			}},
			{"pub/sub", "`PUBLISH`, until five subscribers have the message",
				func(c *drive.Client) {
					for i := range subscribers {
						c.Others = append(c.Others, c.Dial())
						c.Others[i].Do("SUBSCRIBE room:?", c.ID)
					}
				},
				func(c *drive.Client) {
					c.Do("PUBLISH room:? ?", c.ID, text(c, 200))
					for _, subscriber := range c.Others {
						subscriber.Next()
					}
				}},
		},
	}
}
